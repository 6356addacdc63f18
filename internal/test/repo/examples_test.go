package repo_test

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// exported returns the exported declarations of a package, without those in deprecated.go.
func exported(t *testing.T, folder string) (decls []ast.Decl) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(folder, "*.go"))
	require.NoError(t, err)
	fset := token.NewFileSet()
	var files []*ast.File
	for _, path := range paths {
		if !strings.HasSuffix(path, "_test.go") && filepath.Base(path) != "deprecated.go" {
			f, err := parser.ParseFile(fset, path, nil, parser.ParseComments|parser.SkipObjectResolution)
			require.NoError(t, err)
			files = append(files, f)
		}
	}
	p, err := doc.NewFromFiles(fset, files, folder)
	require.NoError(t, err)

	values, funcs := slices.Concat(p.Consts, p.Vars), p.Funcs
	for _, kind := range p.Types {
		decls = append(decls, kind.Decl)
		values = slices.Concat(values, kind.Consts, kind.Vars)
		funcs = slices.Concat(funcs, kind.Funcs, kind.Methods)
	}
	for _, v := range values {
		decls = append(decls, v.Decl)
	}
	for _, f := range funcs {
		decls = append(decls, f.Decl)
	}
	require.NotEmpty(t, decls, folder)
	return decls
}

// TestEveryNameIsInAnExample checks constants, variables, functions, methods and fields. A type is in
// an example if these are, because a caller rarely writes its name.
func TestEveryNameIsInAnExample(t *testing.T) {
	t.Chdir(root)
	used := map[string]bool{} // such as "lock.ErrLost", and "Release" for any x.Release or Release: x
	note := func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			used[n.Sel.Name] = true
			if x, ok := n.X.(*ast.Ident); ok {
				used[x.Name+"."+n.Sel.Name] = true
			}
		case *ast.KeyValueExpr:
			if key, ok := n.Key.(*ast.Ident); ok {
				used[key.Name] = true
			}
		}
		return true
	}
	fset := token.NewFileSet()
	require.NoError(t, filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		example := strings.HasPrefix(path, "examples"+string(filepath.Separator))
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") == example {
			return err
		}
		f, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); example || ok && strings.HasPrefix(fn.Name.Name, "Example") {
				ast.Inspect(d, note)
			}
		}
		return nil
	}))

	// errors, fmt, slog and encoding/json call them.
	byOthers := []string{"Error", "Is", "Unwrap", "String", "GoString", "LogValue", "MarshalText", "UnmarshalText", "MarshalJSON", "UnmarshalJSON"}
	for name, folder := range packages {
		check := func(prefix string, ids ...*ast.Ident) {
			for _, id := range ids {
				if id.IsExported() && !used[prefix+id.Name] && !slices.Contains(byOthers, id.Name) {
					t.Errorf("no example uses %s of package %s", id.Name, name)
				}
			}
		}
		f := &ast.File{Name: ast.NewIdent(name), Decls: exported(t, folder)}
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GenDecl:
				return !strings.Contains(n.Doc.Text(), "Deprecated:")
			case *ast.ValueSpec:
				if !strings.Contains(n.Doc.Text(), "Deprecated:") {
					check(name+".", n.Names...)
				}
			case *ast.FuncDecl:
				if n.Recv == nil {
					check(name+".", n.Name)
				} else {
					check("", n.Name)
				}
				return false
			case *ast.Field:
				if !strings.Contains(n.Doc.Text(), "Deprecated:") {
					check("", n.Names...)
				}
			case *ast.InterfaceType:
				return false // the packages call its methods
			}
			return true
		})
	}
}

var packages = map[string]string{
	"redispatterns": ".", "session": "session", "ratelimit": "ratelimit", "ranking": "ranking", "lock": "lock",
	"sharded": "ranking/sharded", "memredis": "memredis",
}
