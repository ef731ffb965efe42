package stores

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
)

// secrets are the words of addresses that no error may repeat. They are not limited to passwords,
// because a driver takes a password with an unescaped character for a host, a database or an option.
type secrets []string

var addressWord = regexp.MustCompile(`[^\s:/@?#&=,;'"\\\[\]]+`)

// syntaxWords are part of the syntax of addresses, and errors need them to make sense.
var syntaxWords = strings.Fields("sqlite postgres postgresql mongodb etcd etcds s3 endpoint region host port user password dbname database schema collection sslmode")

// secretsIn returns the words of address, as written and as a URL parser would unescape them.
func secretsIn(address string) secrets {
	var found secrets

	for _, word := range addressWord.FindAllString(address, -1) {
		unescaped, _ := url.PathUnescape(word)

		found = append(found, word)
		found = append(found, addressWord.FindAllString(unescaped, -1)...)
	}

	return slices.DeleteFunc(found, func(word string) bool { return slices.Contains(syntaxWords, word) })
}

// postgresVariables returns the words of the variables from which pgx completes an address.
func postgresVariables() secrets {
	var found secrets

	for _, name := range []string{"PGHOST", "PGPORT", "PGDATABASE", "PGUSER", "PGPASSWORD", "PGSSLPASSWORD", "PGSERVICE", "PGOPTIONS"} {
		found = append(found, secretsIn(os.Getenv(name))...)
	}

	return found
}

// hide returns err with *** in place of every secret that is not part of a longer word.
func (s secrets) hide(err error) error {
	if err == nil || len(s) == 0 {
		return err
	}

	longestFirst := slices.SortedFunc(slices.Values(s), func(a, b string) int { return cmp.Compare(len(b), len(a)) })

	text := err.Error()
	for _, word := range longestFirst {
		text = wholeWord(word).ReplaceAllLiteralString(text, "***")
	}

	return &hiddenError{text, err}
}

var startsWord, endsWord = regexp.MustCompile(`^\w`), regexp.MustCompile(`\w$`)

func wholeWord(word string) *regexp.Regexp {
	pattern := regexp.QuoteMeta(strings.ToValidUTF8(word, "\uFFFD"))

	if startsWord.MatchString(word) {
		pattern = `\b` + pattern
	}

	if endsWord.MatchString(word) {
		pattern += `\b`
	}

	return regexp.MustCompile(pattern)
}

type hiddenError struct {
	text string
	err  error
}

func (e *hiddenError) Error() string { return e.text }
func (e *hiddenError) Unwrap() error { return e.err }

// Hide removes what came from the environment from an error of the database. Other errors stay whole,
// because a kind or a key may well have the name of the database.
func (s *Store) Hide(err error) error {
	_, ofStore := errors.AsType[*backends.Error](err)
	_, ofNetwork := errors.AsType[net.Error](err)
	_, ofLogin := errors.AsType[*pgconn.ConnectError](err)

	if ofStore || ofNetwork || ofLogin {
		return s.secrets.hide(err)
	}

	return err
}
