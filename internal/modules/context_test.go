package modules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/modules"
)

// TestContextKeysAreListed checks that docs/dev/context.md has a row for each key that the published
// modules pass to context.WithValue or to the Value of a context, and no other row.
func TestContextKeysAreListed(t *testing.T) {
	t.Parallel()
	all, _ := scan(t)
	used := map[string]bool{}
	for _, name := range sourceFiles(t) {
		if path.Ext(name) != ".go" || !modules.Published(moduleOf(all, path.Join(repository, path.Dir(name)))) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path.Join(root, name), nil, parser.SkipObjectResolution)
		assert.Must(t, err)
		for _, key := range contextKeys(file) {
			used[key] = true
		}
	}
	page, err := os.ReadFile(root + "/docs/dev/context.md")
	assert.Must(t, err)
	for _, row := range regexp.MustCompile(`(?m)^\| (.*?) \|`).FindAllSubmatch(page, -1) {
		for _, key := range regexp.MustCompile("`(.*?)`").FindAllStringSubmatch(string(row[1]), -1) {
			if !used[key[1]] {
				t.Errorf("docs/dev/context.md lists %s, which is not a context key", key[1])
			}
			delete(used, key[1])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(used)) {
		t.Errorf("%s is a context key: pass an argument instead, or add it to docs/dev/context.md with the reason", key)
	}
}

// contextKeys returns the keys that file stores or looks up. A context's own Value method only passes keys on.
func contextKeys(file *ast.File) (keys []string) {
	for _, decl := range file.Decls {
		var params []*ast.Field
		if f, ok := decl.(*ast.FuncDecl); ok && f.Name.Name == "Value" {
			continue
		} else if ok && f.Recv != nil {
			params = slices.Concat(f.Recv.List, f.Type.Params.List)
		} else if ok {
			params = f.Type.Params.List
		}
		for node := range ast.Preorder(decl) {
			call, ok := node.(*ast.CallExpr)
			if !ok {
				continue
			}
			switch callee := types.ExprString(call.Fun); {
			case callee == "context.WithValue":
				keys = append(keys, keyName(file, call.Args[1], params))
			case strings.HasSuffix(callee, ".Value") && callee != "assert.Value" && len(call.Args) == 1:
				keys = append(keys, keyName(file, call.Args[0], params))
			}
		}
	}
	return keys
}

// keyName returns the qualified type of a key that is a literal or a parameter, and otherwise its source text.
func keyName(file *ast.File, key ast.Expr, params []*ast.Field) string {
	if literal, ok := key.(*ast.CompositeLit); ok {
		key = literal.Type
	}
	for _, param := range params {
		if slices.ContainsFunc(param.Names, func(name *ast.Ident) bool { return name.Name == types.ExprString(key) }) {
			key = param.Type
			break
		}
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(key), "*"), "[")
	pkg, local, qualified := strings.Cut(name, ".")
	if !qualified {
		return file.Name.Name + "." + name
	}
	for _, imported := range file.Imports {
		if imported.Name != nil && imported.Name.Name == pkg {
			pkg = path.Base(strings.Trim(imported.Path.Value, `"`))
		}
	}
	return pkg + "." + local
}
