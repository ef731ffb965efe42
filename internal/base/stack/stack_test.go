package stack_test

import (
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/stack"
)

func recovered(f func()) (err error) {
	defer failure.Recover(&err)

	f()
	return nil
}

// frames returns a panic whose stack has these functions, each in a file of its name.
func frames(functions ...string) error {
	text := "goroutine 1 [running]:\npanic({0x1, 0x2})\n\truntime/panic.go:1 +0x1\n"
	for _, function := range functions {
		name := function[strings.LastIndex(function, ".")+1:]
		text += fmt.Sprintf("%s(0x5ec2e7)\n\t%s.go:1 +0x1\n", function, name)
	}
	return &failure.PanicError{Stack: []byte(text)}
}

func TestThePlaceEndsWhereGoferryHasCalledTheUser(t *testing.T) {
	t.Parallel()
	const ours = "github.com/goferry/goferry"

	tests := map[string]error{
		"a.go:1":                     frames("runtime.panicmem", "main.a", ours+"/fold.b", "main.c"),
		"d.go:1, called from e.go:1": frames("lib.d", "main.e", ours+"/ferry.f"),
		"g.go:1, called from h.go:1": frames(ours+".g", "main.h", ours+"/projected.i"),
		"":                           errors.New("no panic"),
	}
	for want, err := range tests {
		assert.Equal(t, stack.PlaceOfPanic(fmt.Errorf("wrapped: %w", err)), want)
	}
}

func TestThePlaceReachesThroughALibrary(t *testing.T) {
	t.Parallel()
	var db *sql.DB

	err := recovered(func() { _, _ = db.Exec("") })
	assert.Contains(t, stack.PlaceOfPanic(err), "sql.go:", "stack_test.go:")
}

func TestADeepStackGivesTwelvePlacesAndNoArguments(t *testing.T) {
	t.Parallel()
	var descend func(depth int)
	descend = func(depth int) {
		if depth == 0 {
			panic("secret")
		}
		descend(depth - 1)
	}

	place := stack.PlaceOfPanic(recovered(func() { descend(500) }))
	assert.Matches(t, place, `^([^,]*stack_test.go:\d+, called from ){11}[^,]*stack_test.go:\d+$`)
}

func TestAnErrorWhoseMethodsPanicHasNoPlace(t *testing.T) {
	t.Parallel()
	assert.Equal(t, stack.PlaceOfPanic((*fs.PathError)(nil)), "")
}

func TestOnlyAPanicAddsAnAttribute(t *testing.T) {
	t.Parallel()
	var line slog.Record

	line.AddAttrs(stack.Attr(nil), stack.Attr(fs.ErrClosed))
	assert.Equal(t, line.NumAttrs(), 0)
	assert.Equal(t, stack.Attr(frames("main.a")).String(), "panic_at=a.go:1")
}

func TestWithPlaceOfTakesNothingButThePlace(t *testing.T) {
	t.Parallel()
	err := stack.WithPlaceOf(fs.ErrClosed, frames("main.a"))

	assert.Equal(t, stack.PlaceOfPanic(err), "a.go:1")
	assert.Equal(t, err.Error(), fs.ErrClosed.Error())
	assert.ErrorIs(t, err, fs.ErrClosed)
	assert.Equal(t, failure.IsPermanent(err), false)
}
