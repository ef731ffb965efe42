package stores

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
)

var (
	variableName = regexp.MustCompile(`^[\w.-]+$`)
	urlScheme    = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+.-]*)://`)

	leadingKeyword    = regexp.MustCompile(`^\s*[a-z_]+\s*=`)
	connectionKeyword = regexp.MustCompile(`(^|\s)(host|port|dbname|database|user|password|service)\s*=`)

	// mistyped matches a scheme without its slashes or in capitals, and a password before a host.
	mistyped = regexp.MustCompile(`(?i)^\s*(postgres|postgresql|mongodb(\+srv)?|etcds?|s3|env)(:|//)|:[^/\\]*@`)
)

// resolve replaces env:NAME with the address in that variable, whose words are then secrets.
func resolve(address string) (string, secrets, error) {
	variable, fromEnvironment := strings.CutPrefix(address, "env:")
	if !fromEnvironment {
		return address, nil, nil
	}

	address, err := lookUp(variable)
	return address, secretsIn(address), err
}

// lookUp returns the address in an environment variable.
func lookUp(name string) (string, error) {
	address, ok := os.LookupEnv(name)

	switch {
	case address != "":
		return address, nil
	case ok:
		return "", fmt.Errorf("the environment variable %s is empty", name)
	case variableName.MatchString(name):
		return "", fmt.Errorf("the environment variable %s is not set", name)
	}

	// A shell has probably expanded env:$NAME, so name is the secret itself.
	return "", errors.New("env: must be followed by the name of a variable, without a $")
}

// schemeOf returns the scheme of a URL, "postgres" for keywords and values, and "sqlite" for the rest.
func schemeOf(address string) string {
	if strings.HasPrefix(address, "sqlite:") {
		return "sqlite"
	}

	if match := urlScheme.FindStringSubmatch(address); match != nil {
		return match[1]
	}

	// A file such as year=2026/shop.db is a file. One that is named after a connection string is an accident.
	if connectionKeyword.MatchString(address) || leadingKeyword.MatchString(address) && !exists(address) {
		return "postgres"
	}

	return "sqlite"
}

// checkPath refuses what is probably a connection string, without quoting it.
func checkPath(path string) error {
	resemblesAddress := strings.Contains(path, "=") || strings.Contains(path, "://") || mistyped.MatchString(path)

	switch {
	case path == "":
		return errors.New("the address of the store is empty")
	case resemblesAddress && !exists(path):
		return errors.New("the address is neither a known connection string nor an existing file; the name of a new file cannot contain = or ://, or resemble a URL")
	}

	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
