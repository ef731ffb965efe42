package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/failure"
)

// quotedFlag has to be explicit, because the printed form of one key is also a valid other key. If ferryctl guessed, a
// script that deletes the key `"ann"` could delete ann.
func quotedFlag() cli.Flag {
	return &cli.BoolFlag{Name: "quoted", Usage: "keys are given as ferryctl prints them, with their double quotes and escapes"}
}

// quoteKey returns the printed form of a key. Unlike failure.Quote it never cuts the key, which may become an argument.
func quoteKey(key string) string { return strconv.Quote(key) }

// surrogatePair matches JSON's escape for a character above U+FFFF, which Go spells differently. It also matches an
// escaped backslash, so that no match can begin in the middle of one.
var surrogatePair = regexp.MustCompile(`\\\\|\\ud[89ab][0-9a-f]{2}\\ud[c-f][0-9a-f]{2}`)

// unquoteKey returns the key that a report prints as text, in its text form or in JSON.
func unquoteKey(text string) (key string, ok bool) {
	if !strings.HasPrefix(text, `"`) || !utf8.ValidString(text) {
		return "", false
	}

	text = surrogatePair.ReplaceAllStringFunc(text, func(escaped string) string {
		var character string
		_ = json.Unmarshal([]byte(`"`+escaped+`"`), &character) // The pattern matches only valid JSON.

		return strings.Trim(strconv.Quote(character), `"`)
	})

	key, err := strconv.Unquote(text)

	return key, err == nil
}

// keyOf returns the key that an argument or the value of a flag names.
func keyOf(cmd *cli.Command, text string) (string, error) {
	if !cmd.Bool("quoted") {
		return text, nil
	}

	key, ok := unquoteKey(text)
	if !ok {
		return "", usagef(`with -quoted, a key needs the double quotes and escapes that ferryctl prints, as in '"CORP\\ann"', but got %s`, quoteKey(text))
	}

	return key, nil
}

// takesKeys reports whether the usage of cmd has a KEY.
func takesKeys(cmd *cli.Command) bool { return strings.Contains(cmd.ArgsUsage, "KEY") }

// arguments returns the arguments of cmd, with the key that each names wherever its usage has KEY.
func arguments(cmd *cli.Command) ([]string, error) {
	usage, args := strings.Fields(cmd.ArgsUsage), cmd.Args().Slice()

	for i, text := range args {
		name := usage[min(i, len(usage)-1)] // The last one may repeat.
		if !strings.Contains(name, "KEY") {
			continue
		}

		key, err := keyOf(cmd, text)
		if err != nil {
			return nil, err
		}

		args[i] = key
	}

	return args, nil
}

// lastKey returns the key that -after names.
//
// Without -quoted it also takes a printed key, with or without its quotes, if only that reading is in source. This changes
// the meaning of no existing key. It is limited to -after, which selects nothing for a change, and where a misread key
// gives no error but the same page again.
func (s *session) lastKey(ctx context.Context, source keySource) (string, error) {
	text := s.String("after")
	if s.Bool("quoted") {
		return keyOf(s.Command, text)
	}

	printed, ok := unquoteKey(text)
	if !ok {
		printed, ok = unquoteKey(`"` + text + `"`)
	}
	if !ok || printed == text {
		return text, nil
	}

	for _, key := range []string{text, printed} {
		exists, err := source.has(ctx, key)
		if errors.Is(err, backends.ErrInvalid) { // The store can have no such key.
			continue
		}
		if err != nil || exists {
			return key, err
		}
	}

	return text, nil
}

// quotedHint returns advice for keys that were not found, if one of them looks like the printed form of another.
func (s *session) quotedHint(keys ...string) string {
	looksPrinted := func(key string) bool { return strings.HasPrefix(key, `"`) || strings.Contains(key, `\`) }
	if s.Bool("quoted") || !slices.ContainsFunc(keys, looksPrinted) {
		return ""
	}

	return ".\nTo pass a key as it is printed, keep its double quotes and set -quoted"
}

// plainKey matches the keys that a shell leaves alone between double quotes, and that cannot be taken for a flag.
var plainKey = regexp.MustCompile(`^\w[\w .,:@/+=-]*$`)

// shellKey returns the arguments that name key in a command line which an operator may paste into a shell.
func shellKey(key string) string {
	if plainKey.MatchString(key) {
		return quoteKey(key)
	}

	return "-quoted '" + strings.ReplaceAll(quoteKey(key), "'", `\x27`) + "'"
}

// textOf returns the text from which an audit's argument is decoded to key. A String method may give another.
func textOf[K comparable](key K) string {
	encode := func() (text string, err error) {
		defer failure.Recover(&err) // codec.Text panics for a type that needs a codec of its own.
		return codec.Text[K]().Encode(key)
	}

	text, err := encode()
	if err != nil {
		return fmt.Sprint(key)
	}

	return text
}
