package main

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/ast/edge"
	"golang.org/x/tools/go/ast/inspector"
)

// finder finds the mutants of a file.
type finder struct {
	*source
	mutants []*mutant
}

// findMutants returns the mutants of src, in the order of their places.
func findMutants(src *source) []*mutant {
	f := finder{source: src}
	inspector.New([]*ast.File{src.file}).Root().Inspect(nil, func(c inspector.Cursor) bool {
		if !f.mutable(c) {
			return false
		}
		switch n := c.Node().(type) {
		case *ast.IfStmt:
			f.branches(n)
		case *ast.ReturnStmt:
			f.zeros(c, n)
		case *ast.BinaryExpr:
			f.operands(n)
		case *ast.CallExpr:
			f.arguments(c, n)
		}
		if stmt, ok := c.Node().(ast.Stmt); ok && canGo(c, stmt) {
			f.add("left out", stmt, "", "")
		}
		if expr, ok := c.Node().(ast.Expr); ok {
			f.condition(c, expr)
			return !f.constant(expr)
		}
		return true
	})
	slices.SortStableFunc(f.mutants, func(a, b *mutant) int { return a.from - b.from })
	return f.mutants
}

// mutable reports whether an expression at c may be any value of its type, and matters.
func (f *finder) mutable(c inspector.Cursor) bool {
	switch kind, i := c.ParentEdge(); kind {
	case edge.GenDecl_Specs:
		return c.Parent().Node().(*ast.GenDecl).Tok == token.VAR
	case edge.ArrayType_Len, edge.Field_Type, edge.CompositeLit_Type, edge.ValueSpec_Type, edge.TypeAssertExpr_Type:
		return false
	case edge.ReturnStmt_Results:
		return !f.unread(c.Parent(), i)
	case edge.CallExpr_Args:
		// make([]T, n, size) and make(map[K]V, size) only say how much room there should be.
		call := c.Parent().Node().(*ast.CallExpr)
		made := ast.Unparen(call.Fun)
		if id, ok := made.(*ast.Ident); ok && id.Name == "make" {
			_, isMap := call.Args[0].(*ast.MapType)
			return i == 1 && !isMap
		}
	}
	return true
}

// branches leaves out a branch of an if statement.
func (f *finder) branches(n *ast.IfStmt) {
	f.add("branch left out", n.Cond, "false", "bool")
	if n.Else != nil {
		f.add("branch left out", n.Cond, "true", "bool")
	}
}

// condition negates expr, if something depends on whether it is true.
func (f *finder) condition(c inspector.Cursor, expr ast.Expr) {
	opposite := map[token.Token]string{
		token.EQL: "!=", token.NEQ: "==", token.LSS: ">=", token.GEQ: "<", token.GTR: "<=", token.LEQ: ">",
	}
	if b, ok := expr.(*ast.BinaryExpr); ok && opposite[b.Op] != "" {
		f.add("condition negated", b, f.text(b.X)+" "+opposite[b.Op]+" "+f.text(b.Y), f.typeOf(b))
		return
	}
	switch c.ParentEdgeKind() {
	case edge.IfStmt_Cond, edge.ForStmt_Cond:
	case edge.CaseClause_List:
		if n, ok := c.Parent().Parent().Parent().Node().(*ast.SwitchStmt); !ok || n.Tag != nil {
			return
		}
	default:
		return
	}
	f.add("condition negated", expr, "!("+f.text(expr)+")", f.typeOf(expr))
}

// operands leaves out or swaps the operands of n, or moves the border of a comparison.
func (f *finder) operands(n *ast.BinaryExpr) {
	x, y, t := f.text(n.X), f.text(n.Y), f.typeOf(n)
	border := map[token.Token]string{token.LSS: "<=", token.LEQ: "<", token.GTR: ">=", token.GEQ: ">"}
	switch n.Op {
	case token.LAND, token.LOR:
		f.add("condition left out", n, x, t)
		f.add("condition left out", n, y, t)
	case token.LSS, token.LEQ, token.GTR, token.GEQ:
		f.add("off by one", n, x+" "+border[n.Op]+" "+y, t)
	case token.SUB, token.QUO, token.REM:
		f.add("swapped", n, "("+y+") "+n.Op.String()+" ("+x+")", t)
	case token.ADD:
		if b, ok := f.info.TypeOf(n).Underlying().(*types.Basic); ok && b.Info()&types.IsString != 0 {
			f.add("swapped", n, "("+y+") + ("+x+")", t)
		}
	}
}

// symmetric matches functions whose arguments can mostly be swapped without a difference, and make,
// whose cannot.
var symmetric = regexp.MustCompile(`^(min|max|make|errors\.Is|.*Equal(Func)?)$`)

// arguments swaps neighbouring arguments of one type.
func (f *finder) arguments(c inspector.Cursor, n *ast.CallExpr) {
	if symmetric.MatchString(f.text(n.Fun)) {
		return
	}
	place, before, t := ast.Node(n), "", f.typeOf(n)
	switch c.ParentEdgeKind() {
	case edge.ExprStmt_X:
		if isInHeader(c.Parent()) {
			return
		}
		place, t = c.Parent().Node(), ""
	case edge.DeferStmt_Call:
		place, before, t = c.Parent().Node(), "defer ", ""
	case edge.GoStmt_Call:
		place, before, t = c.Parent().Node(), "go ", ""
	}
	for i := 1; i < len(n.Args); i++ {
		a, b := n.Args[i-1], n.Args[i]
		isFormat := strings.HasSuffix(f.text(n.Fun), "f") && f.info.Types[a].Value != nil
		if isFormat || !types.Identical(f.info.TypeOf(a), f.info.TypeOf(b)) || f.text(a) == f.text(b) || f.isOption(n, i-1) {
			continue
		}
		swapped := f.between(n.Pos(), a.Pos()) + f.text(b) + f.between(a.End(), b.Pos()) + f.text(a) + f.between(b.End(), n.End())
		f.add("swapped", place, before+swapped, t)
	}
}

// isInHeader reports whether the statement at c is part of the header of an if, a switch or a for. The branch that
// switches a mutant on cannot stand there.
func isInHeader(c inspector.Cursor) bool {
	switch c.ParentEdgeKind() {
	case edge.IfStmt_Init, edge.SwitchStmt_Init, edge.TypeSwitchStmt_Init, edge.ForStmt_Init, edge.ForStmt_Post:
		return true
	}
	return false
}

// isOption reports whether the n-th argument of call is one of any number of options, which have no
// order.
func (f *finder) isOption(call *ast.CallExpr, n int) bool {
	sig, ok := f.info.TypeOf(call.Fun).Underlying().(*types.Signature)
	if !ok || !sig.Variadic() || call.Ellipsis.IsValid() || n < sig.Params().Len()-1 {
		return false
	}
	option := sig.Params().At(sig.Params().Len() - 1).Type().(*types.Slice).Elem()
	switch t := option.Underlying().(type) {
	case *types.Interface:
		return t.NumMethods() > 0 && !types.Identical(option, types.Universe.Lookup("error").Type())
	case *types.Signature:
		return true
	}
	return false
}

// zeros returns a zero value instead of each result that callers look at. Constants are changed by
// constant.
func (f *finder) zeros(c inspector.Cursor, n *ast.ReturnStmt) {
	var results *types.Tuple
	for fn := range c.Enclosing((*ast.FuncDecl)(nil), (*ast.FuncLit)(nil)) {
		switch fn := fn.Node().(type) {
		case *ast.FuncDecl:
			results = f.info.Defs[fn.Name].Type().(*types.Signature).Results()
		case *ast.FuncLit:
			results = f.info.TypeOf(fn).(*types.Signature).Results()
		}
		break
	}
	zero := func(i int) string { return "*new(" + f.typeName(results.At(i).Type()) + ")" }
	if len(n.Results) == 1 && results.Len() > 1 {
		var all []string
		for i := range results.Len() {
			all = append(all, zero(i))
		}
		f.add("zero returned", n, "return "+strings.Join(all, ", "), "")
		return
	}
	for i, result := range n.Results {
		if v := f.info.Types[result]; v.IsNil() || v.Value != nil || f.isZero(result) || f.unread(c, i) {
			continue
		}
		f.add("zero returned", n, f.between(n.Pos(), result.Pos())+zero(i)+f.between(result.End(), n.End()), "")
	}
}

// isZero reports whether expr is the zero value of its type by its looks.
func (f *finder) isZero(expr ast.Expr) bool {
	if lit, ok := expr.(*ast.CompositeLit); ok {
		return len(lit.Elts) == 0
	}
	text := f.text(expr)
	return text == "zero" || text == "none"
}

// unread reports whether callers do not look at the i-th result of c, because the last one is false
// or an error.
func (f *finder) unread(c inspector.Cursor, i int) bool {
	results := c.Node().(*ast.ReturnStmt).Results
	last := results[len(results)-1]
	if results[i] == last {
		return false
	}
	text := f.text(last)
	for _, prefix := range []string{"fmt.Errorf(", "errors.New(", "&"} {
		if strings.HasPrefix(text, prefix) && f.isError(last) {
			return true
		}
	}
	for branch := range c.Enclosing((*ast.IfStmt)(nil)) {
		if strings.Contains(f.text(branch.Node().(*ast.IfStmt).Cond), "err != nil") && f.isError(last) {
			return true
		}
		break
	}
	return text == "false" || f.isError(last) && f.info.Types[results[i]].Value != nil
}

func (f *finder) isError(expr ast.Expr) bool {
	v := f.info.Types[expr]
	return !v.IsNil() && types.Implements(v.Type, types.Universe.Lookup("error").Type().Underlying().(*types.Interface))
}

// constant changes expr if it is a number or a boolean that is known when the program is compiled,
// and reports whether it is a constant.
func (f *finder) constant(expr ast.Expr) bool {
	v := f.info.Types[expr]
	if v.Value == nil {
		return false
	}
	text, t := f.text(expr), f.typeOf(expr)
	if _, named := v.Type.(*types.Named); named && t != "time.Duration" {
		return true // One of a list, where the next one is no more likely than any other.
	}
	switch v.Value.Kind() {
	case constant.Bool:
		f.add("constant changed", expr, "!("+text+")", t)
	case constant.Int, constant.Float:
		// One more nanosecond would be no difference.
		if constant.Compare(v.Value, token.GEQ, constant.MakeInt64(20)) {
			f.add("constant changed", expr, "("+text+") * 2", t)
		} else if t != "time.Duration" {
			f.add("constant changed", expr, "("+text+") + 1", t)
		}
	}
	return true
}

// canGo reports whether the function can be compiled without stmt, and whether leaving it out is
// different from leaving out a whole branch.
func canGo(c inspector.Cursor, stmt ast.Stmt) bool {
	switch c.ParentEdgeKind() {
	case edge.BlockStmt_List:
		block := c.Parent()
		if only := len(block.Node().(*ast.BlockStmt).List) == 1; only && block.ParentEdgeKind() == edge.IfStmt_Body {
			return block.Parent().Node().(*ast.IfStmt).Else != nil && goes(stmt)
		}
	case edge.CaseClause_Body, edge.CommClause_Body:
	default:
		return false
	}
	return goes(stmt)
}

func goes(stmt ast.Stmt) bool {
	switch n := stmt.(type) {
	case *ast.ExprStmt:
		call, ok := n.X.(*ast.CallExpr)
		if !ok {
			return true
		}
		switch f := call.Fun.(type) {
		case *ast.Ident:
			return f.Name != "panic" // A function may end with it.
		case *ast.SelectorExpr:
			return f.Sel.Name != "Helper" // Of a testing.T. It changes only which line a failure names.
		}
		return true
	case *ast.AssignStmt:
		return n.Tok != token.DEFINE
	case *ast.BranchStmt:
		return n.Tok == token.BREAK || n.Tok == token.CONTINUE
	case *ast.ForStmt:
		return n.Cond != nil
	case *ast.IncDecStmt, *ast.SendStmt, *ast.GoStmt, *ast.DeferStmt, *ast.RangeStmt:
		return true
	}
	return false
}

// add notes that the code at place is replaced by code, or left out if code is empty. t is the type
// of an expression, and empty for a statement.
func (f *finder) add(operator string, place ast.Node, code, t string) {
	from, to := f.offset(place.Pos()), f.offset(place.End())
	m := &mutant{source: f.source, operator: operator, from: from, to: to, code: code, typ: t}
	for _, other := range f.mutants {
		if other.from == from && other.to == to && other.code == code {
			return
		}
	}
	f.mutants = append(f.mutants, m)
}

func (f *finder) text(n ast.Node) string { return f.between(n.Pos(), n.End()) }

func (f *finder) between(from, to token.Pos) string {
	return string(f.bytes[f.offset(from):f.offset(to)])
}

// typeOf returns the type of expr, as the file would write it.
func (f *finder) typeOf(expr ast.Expr) string {
	if t := f.info.TypeOf(expr); t != nil {
		return f.typeName(types.Default(t))
	}
	return ""
}

func (f *finder) typeName(t types.Type) string {
	// The names of a call's results are left out. They would hide variables, and those that
	// the compiler has invented, such as #rv1, are not valid in source code.
	if results, ok := t.(*types.Tuple); ok {
		var names []string
		for result := range results.Variables() {
			names = append(names, f.typeName(result.Type()))
		}
		return "(" + strings.Join(names, ", ") + ")"
	}

	return types.TypeString(t, func(p *types.Package) string {
		if p == f.pkg {
			return ""
		}
		for _, spec := range f.file.Imports {
			if name := f.info.PkgNameOf(spec); name != nil && name.Imported() == p {
				return name.Name()
			}
		}
		return fmt.Sprintf("not_imported_%s", p.Name()) // Does not compile, so there is no such mutant.
	})
}
