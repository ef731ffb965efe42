package main

import (
	"net/http"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
)

func TestAPostingThatMayBeBookedIsNotRefused(t *testing.T) {
	t.Parallel()
	tests := []struct {
		err  *ferry.Error
		want int
	}{
		{&ferry.Error{Err: backends.ErrInvalid}, http.StatusUnprocessableEntity},
		{&ferry.Error{Err: backends.ErrTooLarge}, http.StatusRequestEntityTooLarge},
		{&ferry.Error{Err: backends.ErrInvalid, Unknown: true}, http.StatusInternalServerError},
		{&ferry.Error{Err: backends.ErrTooLarge, Unknown: true}, http.StatusInternalServerError},
	}
	for _, test := range tests {
		if got := statusOf(test.err); got != test.want {
			t.Errorf("%v: got %d, want %d", test.err, got, test.want)
		}
	}
}
