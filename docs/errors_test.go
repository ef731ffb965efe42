package docs_test

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// exportedErrors are the exported errors of all packages that users import, of every module:
// variables, and types with a method Error.
func exportedErrors(t *testing.T) []string {
	t.Helper()
	var all []string
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		name := d.Name()
		if err != nil || d.IsDir() {
			if slices.Contains([]string{"internal", "examples", "bench", "cmd", "mutants", "testdata", "sim", "bin", ".git"}, name) {
				return fs.SkipDir
			}
			return err
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err == nil {
			all = append(all, errorsOf(file)...)
		}
		return err
	})
	assert.Must(t, err)
	return all
}

func errorsOf(file *ast.File) (names []string) {
	add := func(name string) {
		if ast.IsExported(name) {
			names = append(names, file.Name.Name+"."+name)
		}
	}
	for _, decl := range file.Decls {
		switch d := decl.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil || d.Name.Name != "Error" {
				continue
			}
			receiver := d.Recv.List[0].Type
			if star, ok := receiver.(*ast.StarExpr); ok {
				receiver = star.X
			}
			if id, ok := receiver.(*ast.Ident); ok {
				add(id.Name)
			}
		case *ast.GenDecl:
			if d.Tok != token.VAR {
				continue
			}
			for _, spec := range d.Specs {
				for _, id := range spec.(*ast.ValueSpec).Names {
					if strings.HasPrefix(id.Name, "Err") {
						add(id.Name)
					}
				}
			}
		}
	}
	return names
}

// samples are errors as a call of a ferry returns them, or as Submit does if the input is not sent,
// under their names in errors.md.
var samples = map[string]error{
	"ferry.ErrOverloaded":      &ferry.BoundError{Bound: ferry.MaxQueued},
	"ferry.BoundError":         &ferry.BoundError{Bound: ferry.MaxQueuedPerKey},
	"ferry.ErrClosed":          ferry.ErrClosed,
	"ferry.ErrKey":             ferry.ErrKey,
	"ferry.ErrWeight":          ferry.ErrWeight,
	"ferry.ErrReentrant":       ferry.ErrReentrant,
	"ferry.ErrStillOut":        ferry.ErrStillOut,
	"ferry.ErrGoexit":          ferry.ErrGoexit,
	"ferry.CountError":         &ferry.CountError{Got: 1, Want: 2},
	"ferry.InputErrors":        fmt.Errorf("wrapped: %w", ferry.InputErrors{backends.ErrTooLarge}),
	"failure.PanicError":       &failure.PanicError{Value: "boom"},
	"context.Canceled":         context.Canceled,
	"context.DeadlineExceeded": context.DeadlineExceeded,
	"backends.ErrConflict":     &backends.Error{Op: "commit", Key: "k", Class: backends.ErrConflict},
	"backends.ErrRefused":      &backends.Error{Op: "commit", Key: "k", Class: backends.ErrRefused},
	"backends.ErrUnknown":      &backends.Error{Op: "commit", Key: "k", Class: backends.ErrUnknown},
	"backends.ErrTooLarge":     &backends.Error{Op: "commit", Key: "k", Class: backends.ErrRefused, Err: backends.ErrTooLarge},
	"backends.ErrInvalid":      &backends.Error{Op: "commit", Key: "k", Class: backends.ErrRefused, Err: backends.ErrInvalid},
	"backends.ErrCommitted":    &backends.Error{Op: "commit", Key: "k", Class: backends.ErrRefused, Err: backends.ErrCommitted},
	"backends.ErrUndecodable":  &backends.Error{Op: "read", Key: "k", Class: backends.ErrRefused, Err: backends.ErrUndecodable},
}

// row is a line of a table in errors.md that names an error.
type row struct{ name, written, again, action string }

func rows(t *testing.T) []row {
	t.Helper()
	var rows []row
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z]+\\.[A-Za-z]+)` \\| ([^|\n]+) \\| ([^|\n]+) \\|(.*)").FindAllStringSubmatch(read(t, "errors.md"), -1) {
		rows = append(rows, row{m[1], m[2], m[3], m[4]})
	}
	return rows
}

// The page has every exported error, and none that is gone.
func TestErrorsAreDocumented(t *testing.T) {
	t.Parallel()
	exported, documented := exportedErrors(t), map[string]bool{}
	for _, m := range regexp.MustCompile("`([a-z]+\\.(?:Err[A-Z][A-Za-z]*|[A-Za-z]*Errors?|Rejection))`").FindAllStringSubmatch(read(t, "errors.md"), -1) {
		if !slices.Contains(exported, m[1]) {
			t.Errorf("errors.md has %s, which no package has", m[1])
		}
		documented[m[1]] = true
	}
	for _, name := range exported {
		if !documented[name] {
			t.Errorf("errors.md has no row for %s", name)
		}
	}
}

// carried returns what Submit answers if its input meets err: before it is sent, or as the answer
// of the call.
func carried(err error) error {
	for _, refusal := range []error{ferry.ErrClosed, ferry.ErrKey, ferry.ErrWeight, ferry.ErrReentrant, ferry.ErrOverloaded} {
		if errors.Is(err, refusal) {
			return &ferry.Error{Key: "k", Err: err}
		}
	}
	f := ferry.PerKey(ferry.Config{}, func(string) string { return "k" }, func(context.Context, string, []string) ([]string, error) {
		return nil, err
	})
	defer f.Close(context.Background())
	_, err = f.Submit(context.Background(), "input")
	return err
}

// What the page says of an error is what the error says, and the loops of the documentation end
// when they should: at once if trying again is in vain, and otherwise with their context, after a
// number of tries that they paused between.
func TestErrorsSayWhatIsDocumented(t *testing.T) {
	t.Parallel()
	for _, r := range rows(t) {
		sample, ok := samples[r.name]
		if !ok {
			continue // A type whose words depend on its reason, or a store's.
		}
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				err := carried(sample)
				if got := failure.IsNotWritten(err); got != (r.written == "no") {
					t.Errorf("%v: not written: %v, documented as written: %s", err, got, r.written)
				}
				if got := failure.IsPermanent(err); got != (r.again == "never") {
					t.Errorf("%v: permanent: %v, documented as again: %s", err, got, r.again)
				}
				if got := failure.IsBadInput(err); got != strings.Contains(r.action, "(400)") {
					t.Errorf("%v: bad input: %v, documented as: %s", err, got, r.action)
				}
				if strings.Count(err.Error(), `"k"`) != 1 {
					t.Errorf("got %q, want the key in it once", err)
				}
				tries := 0
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, _ = submitAgain(ctx, func(context.Context, string) (string, error) {
					tries++
					return "", err
				}, "entry")
				if r.again == "never" && tries != 1 || r.again == "yes" && (tries < 10 || tries > 100) {
					t.Errorf("%v: the loop made %d tries in a minute, documented as again: %s", err, tries, r.again)
				}
			})
		})
	}
}

// submitAgain is the loop that the documentation shows.
func submitAgain(ctx context.Context, submit func(context.Context, string) (string, error), entry string) (string, error) {
	type Outcome = string
	lanes := struct {
		Submit func(context.Context, string) (string, error)
	}{submit}

	outcome, err := schedule.Retry(ctx, schedule.Exponential(5*time.Millisecond).Capped(time.Second).Jittered(),
		func(ctx context.Context) (Outcome, error) { return lanes.Submit(ctx, entry) })
	return outcome, err
}

// Wherever the documentation shows the loop, it is the one that is tested here.
func TestDocumentedLoops(t *testing.T) {
	t.Parallel()
	source := read(t, "errors_test.go")
	_, loop, _ := strings.Cut(source, "{submit}\n\n")
	loop, _, _ = strings.Cut(loop, "\treturn outcome, err")
	loop = strings.ReplaceAll("\n"+loop, "\n\t", "\n")
	for file, margin := range map[string]string{"pipelines.md": "", "../ferry/doc.go": "//\t"} {
		if want := strings.TrimSuffix(strings.ReplaceAll(loop, "\n", "\n"+margin), margin); !strings.Contains(read(t, file), want) {
			t.Errorf("%s does not show the loop:%s", file, want)
		}
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	assert.Must(t, err)
	return string(text)
}
