// Sheetsq inspects, runs and repairs the queues that package sheets keeps in Google spreadsheets.
// docs/sheets.md explains credentials, and the README in this folder explains CSV files.
//
//	sheetsq -h
//	sheetsq status -spreadsheet 1AbC...
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v3"
	"google.golang.org/api/option"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/csvfile"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // A second signal does not wait for cleanup.
	status := run(ctx, connectByFlags, os.Args, output(os.Stdout), output(os.Stderr))
	stop()
	os.Exit(status)
}

// run runs a command line, and returns the exit status.
func run(ctx context.Context, connect connector, args []string, stdout, stderr io.Writer) int {
	root := app(connect)
	root.Writer, root.ErrWriter = stdout, stderr
	err := root.Run(ctx, args)
	switch usage := (*usageError)(nil); {
	case errors.As(err, &usage):
		fmt.Fprintf(stderr, "sheetsq: %v (see -h for usage)\n", err)
		return 2
	case err != nil:
		fmt.Fprintln(stderr, "sheetsq:", err)
		return 1
	}
	return 0
}

// usageError is a mistake in the command line. The exit status is 2 then, and 1 for other errors.
type usageError struct{ error }

func usagef(format string, args ...any) error { return &usageError{fmt.Errorf(format, args...)} }

func app(connect connector) *cli.Command {
	root := &cli.Command{
		Name:  "sheetsq",
		Usage: "inspect, run and repair a write queue in a Google spreadsheet",
		Description: "Credentials are the application-default ones, or those of -credentials. The exit status is\n" +
			"0, 1 after an error or if doctor found something, and 2 for a wrong command line.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "spreadsheet", Usage: "the `ID` of the spreadsheet, from its address", Sources: cli.EnvVars("SHEETSQ_SPREADSHEET")},
			&cli.StringFlag{Name: "credentials", Usage: "the key `FILE` of a service account or a user", Sources: cli.EnvVars("SHEETSQ_CREDENTIALS")},
			&cli.StringFlag{Name: "endpoint", Usage: "the `URL` of another service, such as that of the command fake", Sources: cli.EnvVars("SHEETSQ_ENDPOINT")},
			&cli.DurationFlag{Name: "timeout", Usage: "the time limit of the command", Value: 10 * time.Minute},
		},
		Commands: slices.Concat(statusCommands(connect), runCommands(connect), failedCommands(connect), csvCommands(connect),
			checkCommands(connect), []*cli.Command{fakeCommand()}),
	}
	for _, cmd := range root.Commands {
		if cmd.ArgsUsage == "" {
			cmd.ArgValidator = refuseArguments
		}
	}
	for _, cmd := range append(root.Commands, root) {
		cmd.OnUsageError = func(_ context.Context, _ *cli.Command, err error, _ bool) error { return &usageError{err} }
		cmd.ExitErrHandler = func(context.Context, *cli.Command, error) {} // That is main's.
	}
	root.Action = func(ctx context.Context, cmd *cli.Command) error {
		if cmd.Args().Present() {
			return usagef("there is no command %q", cmd.Args().First())
		}
		return cli.ShowAppHelp(cmd)
	}
	return root
}

// refuseArguments validates a command that has only flags. It does not quote the argument, which may be a secret.
func refuseArguments(_ context.Context, cmd *cli.Command) error {
	if cmd.Args().Present() {
		return usagef("%s takes no arguments, only flags", cmd.Name)
	}
	return nil
}

// session is a command that runs on a spreadsheet.
type session struct {
	*cli.Command
	service *sheetsv4.Service
	id      string
	queue   *sheets.Queue
}

func (s *session) printf(format string, args ...any) { fmt.Fprintf(s.Root().Writer, format, args...) }

// on makes an action of a function that needs a spreadsheet. The configuration may use the flags of
// the command.
func on(connect connector, do func(context.Context, *session) error) cli.ActionFunc {
	return func(ctx context.Context, cmd *cli.Command) error {
		s := &session{Command: cmd, id: cmd.String("spreadsheet")}
		if s.id == "" {
			return usagef("which spreadsheet? Set -spreadsheet or SHEETSQ_SPREADSHEET")
		}
		ctx, cancel := context.WithTimeout(ctx, cmd.Duration("timeout"))
		defer cancel()
		var err error
		if s.service, err = connect(ctx, cmd); err != nil {
			return err
		}
		s.queue = s.open(sheets.Config{})
		return do(ctx, s)
	}
}

func (s *session) open(config sheets.Config) *sheets.Queue {
	config.Quota, config.Account = quota(s.Command), account(s.Command)
	return sheets.Open(s.service, s.id, config)
}

// account returns the email address in the key file of -credentials, or "".
func account(cmd *cli.Command) string {
	var key struct {
		Address string `json:"client_email"`
	}
	if file := cmd.String("credentials"); file != "" {
		_, text, _ := readKey(file) // Connecting has reported any error.
		_ = json.Unmarshal(text, &key)
	}
	return key.Address
}

// quota is [sheets.Config].Quota. That of another endpoint, such as the fake, is unknown.
func quota(cmd *cli.Command) int {
	if cmd.String("endpoint") != "" {
		return -1
	}
	return 0
}

// connector returns the client of the service for a command. Tests have one that needs no socket,
// because only then can their time be virtual.
type connector func(context.Context, *cli.Command) (*sheetsv4.Service, error)

// connectByFlags returns the client of the service that the flags name.
func connectByFlags(ctx context.Context, cmd *cli.Command) (*sheetsv4.Service, error) {
	options := []option.ClientOption{option.WithScopes(sheetsv4.SpreadsheetsScope)}
	endpoint, file := cmd.String("endpoint"), cmd.String("credentials")
	if endpoint != "" {
		options = append(options, option.WithEndpoint(endpoint))
	}
	switch {
	case file != "":
		kind, key, err := readKey(file)
		if err != nil {
			return nil, hideKeyFile(err, file)
		}
		options = append(options, option.WithAuthCredentialsJSON(kind, key))
	case endpoint != "":
		options = []option.ClientOption{option.WithEndpoint(endpoint), option.WithoutAuthentication()}
	}
	return sheetsv4.NewService(ctx, options...)
}

// hideKeyFile removes the name of the key file from err if it came from the environment, because a
// variable may hold a secret by mistake.
func hideKeyFile(err error, file string) error {
	if file != os.Getenv("SHEETSQ_CREDENTIALS") {
		return err
	}

	return errors.New(strings.ReplaceAll(err.Error(), file, "$SHEETSQ_CREDENTIALS"))
}

// readKey reads a key file, which Windows tools may have saved with a byte order mark or as UTF-16.
func readKey(path string) (option.CredentialsType, []byte, error) {
	text, err := readText(path, "")
	if open, ok := errors.AsType[*os.PathError](err); ok && (strings.Contains(path, "{") || len(path) > 255) { // It is the key itself.
		return "", nil, fmt.Errorf("-credentials takes the name of a key file, not its contents: %w", open.Err)
	} else if err != nil && !errors.Is(err, csvfile.ErrEncoding) { // What is not text is no key.
		return "", nil, fmt.Errorf("-credentials: %w", err)
	}
	var key struct{ Type option.CredentialsType }
	if err := json.Unmarshal([]byte(text), &key); err != nil || key.Type != option.ServiceAccount && key.Type != option.AuthorizedUser {
		return "", nil, fmt.Errorf("%s is not the key of a service account or a user", path)
	}
	return key.Type, []byte(text), nil
}
