package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// declaring returns an API of one package, which has these declarations.
func declaring(t *testing.T, path, declarations string) api {
	t.Helper()

	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "p.go", "package p; "+declarations, 0)
	assert.Must(t, err)

	checked, err := new(types.Config).Check(path, files, []*ast.File{file}, nil)
	assert.Must(t, err)
	return api{"p": checked}
}

func TestNewFields(t *testing.T) {
	t.Parallel()

	const (
		passes      = ""
		comparisons = ": added as the first unexported field"
		literals    = ": added to a struct without unexported fields"
	)

	// In each declaration, the field takes the place of the comment.
	tests := []struct{ name, declaration, field, want string }{
		{"exported", "type T struct{ A int; /**/ }", "B int", "T.B" + literals},
		{"unexported", "type T struct{ A int; /**/ }", "b int", "T.b" + comparisons},
		{"blank", "type T struct{ A int; /**/ }", "_ struct{}", "T._" + literals},

		{"exported after an unexported", "type T struct{ a int; /**/ }", "B int", passes},
		{"second unexported", "type T struct{ a int; /**/ }", "b int", passes},
		{"exported after a blank", "type T struct{ _ struct{}; /**/ }", "B int", passes},
		{"unexported after a blank", "type T struct{ _ struct{}; /**/ }", "b int", "T.b" + comparisons},

		{"exported in an empty struct", "type T struct{ /**/ }", "B int", "T.B" + literals},
		{"unexported in an empty struct", "type T struct{ /**/ }", "b int", "T.b" + comparisons},

		{"embedded", "type E int; type T struct{ A int; /**/ }", "*E", "T.E" + literals},
		{"embedded unexported", "type e struct{ B int }; type T struct{ A int; /**/ }", "e", "T.e" + comparisons},
		{"after an embedded", "type E struct{ a int }; type T struct{ E; /**/ }", "B int", "T.B" + literals},
		{"after an embedded unexported", "type e struct{ A int }; type T struct{ e; /**/ }", "B int", passes},

		{"generic", "type T[V any] struct{ A V; /**/ }", "B V", "T.B" + literals},
		{"alias of an instance", "type g[V any] struct{ A V; /**/ }; type T = g[int]", "b V", "T.b" + comparisons},
		{"defined by another struct", "type s struct{ A int; /**/ }; type T s", "B int", "T.B" + literals},
		{"unexported struct", "type s struct{ A int; /**/ }", "B int", passes},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			old := declaring(t, "example.com/p", test.declaration)
			now := declaring(t, "example.com/p", strings.Replace(test.declaration, "/**/", test.field, 1))

			var got []string
			for _, c := range incompatible(old, now) {
				what, _, _ := strings.Cut(c.what, ",")
				got = append(got, c.name+": "+what)
			}
			assert.Equal(t, strings.Join(got, "\n"), test.want)
		})
	}
}

func TestUnexportedFieldsMayGoOrBeRenamed(t *testing.T) {
	t.Parallel()
	old := declaring(t, "example.com/p", "type T struct{ A, b int }")

	for _, declaration := range []string{"type T struct{ A int }", "type T struct{ A, renamed int }"} {
		assert.Equal(t, len(incompatible(old, declaring(t, "example.com/p", declaration))), 0)
	}
}

func TestNewStructsMayHaveAnyFields(t *testing.T) {
	t.Parallel()

	old := declaring(t, "example.com/p", "type T struct{ A int }")
	now := declaring(t, "example.com/p", "type T struct{ A int }; type Added struct{ A, b int }")
	assert.Equal(t, len(incompatible(old, now)), 0)
}

func TestStableInternalStructsMayGainFields(t *testing.T) {
	t.Parallel()
	const path = "github.com/goferry/goferry/internal/stable/p"

	old := declaring(t, path, "type T struct{ A int }")
	now := declaring(t, path, "type T struct{ A, B, c int }")
	assert.Equal(t, len(incompatible(old, now)), 0)
}
