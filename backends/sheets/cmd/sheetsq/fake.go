package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

func fakeCommand() *cli.Command {
	var kinds []string
	for _, kind := range sheetstest.Kinds()[1:] {
		kinds = append(kinds, nameOf(kind))
	}
	return &cli.Command{
		Name: "fake", Usage: "serve an in-memory Google Sheets, to try the other commands without an account",
		Description: "It prints what to set for the other commands, and serves until it is interrupted. The kinds of\n" +
			"faults are " + strings.Join(kinds, ", ") + ".",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "addr", Usage: "the `ADDRESS` to listen on", Value: "127.0.0.1:0"},
			&cli.IntFlag{Name: "profile", Usage: "`1` is strict and 2 lenient where the behaviour of the service is not documented", Value: 1},
			&cli.BoolFlag{Name: "quota", Usage: "allow only 60 reads and 60 writes a minute"},
			&cli.StringSliceFlag{Name: "fault", Usage: "a `KIND` of fault; repeat it to alternate between kinds"},
			&cli.IntFlag{Name: "every", Usage: "inject a fault into every `N`th call of each method", Value: 7},
		},
		Action: serveFake,
	}
}

// nameOf is the name of a fault on the command line.
func nameOf(kind sheetstest.Kind) string { return strings.ReplaceAll(string(kind), " ", "-") }

func serveFake(ctx context.Context, cmd *cli.Command) error {
	profile, every := cmd.Int("profile"), cmd.Int("every")
	if profile != 1 && profile != 2 || every < 1 {
		return usagef("-profile is 1 or 2, and -every is positive")
	}
	faults, err := faulty(cmd.StringSlice("fault"), every)
	if err != nil {
		return err
	}
	server := sheetstest.New(sheetstest.Options{
		Profile: []sheetstest.Profile{sheetstest.P1, sheetstest.P2}[profile-1], Quota: cmd.Bool("quota"), Faults: faults,
	})
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", cmd.String("addr"))
	if err != nil {
		return err
	}
	web := &http.Server{Handler: server}
	defer context.AfterFunc(ctx, func() { _ = web.Close() })()
	fmt.Fprintf(cmd.Root().Writer, "export SHEETSQ_ENDPOINT=http://%s\nexport SHEETSQ_SPREADSHEET=%s\n", listener.Addr(), server.Create("Fake"))
	if err := web.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// faulty returns a function by which every so-many'th call of a method has a fault. The kinds with
// these names take turns.
func faulty(names []string, every int) (func(sheetstest.Call) sheetstest.Fault, error) {
	var faults []sheetstest.Kind
	for _, name := range names {
		kinds := sheetstest.Kinds()[1:]
		i := slices.IndexFunc(kinds, func(kind sheetstest.Kind) bool { return nameOf(kind) == name })
		if i < 0 {
			return nil, usagef("there is no fault %q", name)
		}
		faults = append(faults, kinds[i])
	}
	return func(call sheetstest.Call) sheetstest.Fault {
		if len(faults) == 0 || call.N%every != 0 {
			return sheetstest.Fault{}
		}
		return sheetstest.Fault{Kind: faults[call.N/every%len(faults)]}
	}, nil
}
