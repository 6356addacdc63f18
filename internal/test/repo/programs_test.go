package repo_test

import (
	"bytes"
	"context"
	"fmt"
	"go/ast"
	"go/doc"
	"go/format"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// An example is a godoc example of a package that users import.
type example struct {
	*doc.Example
	folder  string
	program string // as pkg.go.dev shows it; empty if it needs code from another file
}

func (e example) String() string { return e.folder + ".Example" + e.Name }

// runs reports whether go test runs the example. Without an output comment, it is only compiled.
func (e example) runs() bool { return e.Output != "" || e.EmptyOutput }

func readExamples(t *testing.T) (examples []example) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "internal" || within(path, "examples", "cmd", ".git")):
			return filepath.SkipDir
		case !strings.HasSuffix(path, "_test.go"):
			return nil
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, nil, parser.ParseComments) // go/doc needs resolved objects
		if err != nil {
			return err
		}
		for _, found := range doc.Examples(file) {
			var program strings.Builder
			if found.Play != nil {
				require.NoError(t, format.Node(&program, fset, found.Play))
			}
			examples = append(examples, example{found, filepath.ToSlash(filepath.Dir(path)), program.String()})
		}
		return nil
	}))
	return examples
}

var (
	otherServer    = regexp.MustCompile(`redispatterns\.Connect\(|redis\.New\w*(Client|Ring)\(|` + miniredis)
	internalImport = regexp.MustCompile(`"` + module + `/(\w+/)*internal/`)
	newMemredis    = regexp.MustCompile(`memredis\.New\(\).* // .*redispatterns\.Connect`)
)

// TestExamplesArePrograms checks that a reader can copy each example, and run it without Redis.
func TestExamplesArePrograms(t *testing.T) {
	t.Chdir(root)
	var running int
	var compileOnly []string
	for _, e := range readExamples(t) {
		if e.runs() {
			running++
		} else {
			compileOnly = append(compileOnly, e.String())
		}
		switch {
		case e.program == "":
			t.Errorf("%v is not a whole program: it uses a name from another file, or is not in a _test package", e)
		case internalImport.MatchString(e.program):
			t.Errorf("%v imports an internal package", e)
		case !e.runs():
		case e.EmptyOutput:
			t.Errorf("%v prints nothing", e)
		case otherServer.MatchString(e.program):
			t.Errorf("%v has %q: use memredis.New", e, otherServer.FindString(e.program))
		case !strings.Contains(e.program, `"`+module+`/memredis"`): // it needs no Redis
		case !beginsWithMemredis(e.Play) || !newMemredis.MatchString(e.program):
			t.Errorf("%v must begin with: rdb := memredis.New() // in production: redispatterns.Connect", e)
		}
	}
	assert.GreaterOrEqual(t, running, 60, "examples that run")
	assert.LessOrEqual(t, len(compileOnly), 8, "examples without output: %v", compileOnly)
}

// beginsWithMemredis reports whether the first statement of main, declarations aside, calls memredis.New.
func beginsWithMemredis(program *ast.File) (found bool) {
	for _, decl := range program.Decls {
		fn, ok := decl.(*ast.FuncDecl)
		if !ok || fn.Name.Name != "main" {
			continue
		}
		for _, statement := range fn.Body.List {
			ast.Inspect(statement, func(n ast.Node) bool {
				if selector, ok := n.(*ast.SelectorExpr); ok && selector.Sel.Name == "New" {
					pkg, ok := selector.X.(*ast.Ident)
					found = found || ok && pkg.Name == "memredis"
				}
				return true
			})
			if _, declaration := statement.(*ast.DeclStmt); !declaration {
				break
			}
		}
	}
	return found
}

// TestExamplesRunWhenCopied builds the examples in another module, runs each in a process of its own,
// and compares its output. REDISPATTERNS_EXAMPLES is a regular expression that selects them by names
// such as lock.ExampleDo; "." selects all.
//
// Linking takes most of the time of a build. So each program is compiled as a package of its own, with
// only its package clause changed, and all are linked into one executable.
func TestExamplesRunWhenCopied(t *testing.T) {
	pattern := os.Getenv("REDISPATTERNS_EXAMPLES")
	if pattern == "" {
		t.Skip("slow: set REDISPATTERNS_EXAMPLES=.")
	}
	selected, err := regexp.Compile(pattern)
	require.NoError(t, err, "REDISPATTERNS_EXAMPLES")
	t.Chdir(root)
	byModule := map[string][]example{}
	for _, e := range readExamples(t) {
		if selected.MatchString(e.String()) {
			require.NotEmpty(t, e.program, "%v is not a whole program", e)
			byModule[moduleOf(e.folder)] = append(byModule[moduleOf(e.folder)], e)
		}
	}
	require.NotEmpty(t, byModule, "no example matches %q", pattern)

	for folder, examples := range byModule {
		executable := buildElsewhere(t, folder, examples)
		for _, e := range examples {
			if e.runs() {
				t.Run(e.String(), func(t *testing.T) { requireOutput(t, executable, e) })
			}
		}
	}
}

// moduleOf returns the nearest folder that has a go.mod.
func moduleOf(folder string) string {
	for folder != "." {
		if _, err := os.Stat(filepath.Join(folder, "go.mod")); err == nil {
			break
		}
		folder = filepath.Dir(folder)
	}
	return folder
}

// buildElsewhere builds the examples of the module in folder, from a new module that requires it. It
// returns an executable that runs the example named by its argument.
func buildElsewhere(t *testing.T, folder string, examples []example) string {
	t.Helper()
	dir := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	goTool := func(args ...string) {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "go %v:\n%s", args, out)
	}

	var imports, cases strings.Builder
	for _, e := range examples {
		pkg := strings.NewReplacer("/", "_", ".", "_").Replace("of/" + e.String())
		write(pkg+"/program.go", strings.Replace(e.program, "package main", "package "+pkg, 1))
		write(pkg+"/run.go", "package "+pkg+"\n\nfunc RunExample() { main() }\n")
		fmt.Fprintf(&imports, "import %q\n", "example.com/reader/"+pkg)
		fmt.Fprintf(&cases, "case %q: %s.RunExample()\n", e.String(), pkg)
	}
	write("main.go", fmt.Sprintf("package main\nimport \"os\"\n%sfunc main() {\nname := os.Args[1]\nos.Args = os.Args[:1]\nswitch name {\n%s}\n}\n", &imports, &cases))

	// The module's own requirements and checksums let the build work without a network.
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile(filepath.Join(folder, name))
		require.NoError(t, err)
		write(name, string(text))
	}
	repository, err := os.Getwd()
	require.NoError(t, err)
	path := strings.TrimSuffix(module+"/"+filepath.ToSlash(folder), "/.")
	goTool("mod", "edit", "-module=example.com/reader", "-require="+path+"@v0.0.0",
		"-replace="+module+"="+repository, "-replace="+path+"="+filepath.Join(repository, folder))
	executable := filepath.Join(dir, "examples.exe")
	goTool("build", "-ldflags=-s -w", "-o", executable, ".")
	return executable
}

// requireOutput compares the output of an example as go test does.
func requireOutput(t *testing.T, executable string, e example) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, executable, e.String())
	cmd.Dir, cmd.Stderr = t.TempDir(), &stderr
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "REDIS") })
	out, err := cmd.Output()
	require.NoError(t, err, "%s", &stderr)

	want, got := strings.Split(strings.TrimSpace(e.Output), "\n"), strings.Split(strings.TrimSpace(string(out)), "\n")
	if e.Unordered {
		slices.Sort(want)
		slices.Sort(got)
	}
	require.Equal(t, want, got, "%s", &stderr)
}
