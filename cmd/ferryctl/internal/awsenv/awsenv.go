// Package awsenv keeps tests away from the developer's own account of AWS.
package awsenv

import (
	"os"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/testenv/seaweed"
)

// Isolate sets the environment of a test, so that the SDK and the AWS CLI find only the credentials of package seaweed,
// and ask no other host for any. It returns the variables that it has set.
func Isolate(t *testing.T) map[string]string {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "") // That restores it afterwards.
			_ = os.Unsetenv(name)
		}
	}

	variables := map[string]string{
		"AWS_ACCESS_KEY_ID": seaweed.AccessKey, "AWS_SECRET_ACCESS_KEY": seaweed.SecretKey,
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		"AWS_EC2_METADATA_DISABLED": "true",
	}
	for name, value := range variables {
		t.Setenv(name, value)
	}
	return variables
}
