package ctl

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/goferry/goferry/failure"
)

// withPassword matches the address of a store that contains a password.
var withPassword = regexp.MustCompile(`(?is)://[^/]*:.*@|password\s*=`)

// hideAddresses removes from the text of an error each argument that contains a password. Errors quote
// the names of views, kinds and keys, and a user who mixes up the arguments passes an address as one.
func hideAddresses(text string, args []string) string {
	for _, arg := range args {
		if _, value, hasValue := strings.Cut(arg, "="); hasValue && strings.HasPrefix(arg, "-") {
			arg = value
		}

		// Repeatable flags are split at commas.
		for _, part := range append([]string{arg}, strings.Split(arg, ",")...) {
			if withPassword.MatchString(part) {
				text = strings.NewReplacer(strconv.Quote(part), `"***"`, failure.Quote(part), `"***"`, part, "***").Replace(text)
			}
		}
	}

	return text
}
