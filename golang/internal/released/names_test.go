// Package released checks that the exported names of the last release still exist, with the same types. This file
// reads the source instead of importing it, so that it can report every difference at once.
package released

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const root = "../../.."

func TestReleasedNamesAreKept(t *testing.T) {
	today := namesOf(t, "golang/bruit")
	records, _ := filepath.Glob(filepath.Join(root, "tests/release/*/go-names.txt"))
	if len(records) == 0 {
		t.Fatal("tests/release has no record of Go names")
	}
	for _, record := range records {
		text, err := os.ReadFile(record)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range strings.Split(strings.TrimSpace(string(text)), "\n") {
			// The upgrade page tells users of the package at the top, ".", to import golang/bruit.
			if !strings.HasPrefix(name, ".: ") && !slices.Contains(today, name) {
				t.Errorf("%s has %q, which is gone or has another type", record, name)
			}
		}
	}
}

// namesOf describes each exported name of the package in a folder, as a line of go-names.txt.
func namesOf(t *testing.T, folder string) (names []string) {
	paths, _ := filepath.Glob(filepath.Join(root, folder, "*.go"))
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.FileExports(file)
		for _, declaration := range file.Decls {
			for _, name := range describe(declaration) {
				names = append(names, folder+": "+name)
			}
		}
	}
	return names
}

func describe(declaration ast.Decl) (names []string) {
	if function, ok := declaration.(*ast.FuncDecl); ok {
		receiver := typesOf(function.Recv)
		if receiver != "" && !token.IsExported(strings.TrimPrefix(receiver, "*")) {
			return nil
		}
		return []string{fmt.Sprintf("func (%s) %s(%s) (%s)", receiver, function.Name, typesOf(function.Type.Params),
			typesOf(function.Type.Results))}
	}
	group := declaration.(*ast.GenDecl)
	for _, spec := range group.Specs {
		switch spec := spec.(type) {
		case *ast.ValueSpec:
			for _, name := range spec.Names {
				names = append(names, fmt.Sprint(group.Tok, " ", name))
			}
		case *ast.TypeSpec:
			names = append(names, describeType(spec)...)
		}
	}
	return names
}

// describeType gives each field of a struct a line of its own, because a struct may grow.
func describeType(spec *ast.TypeSpec) []string {
	structure, ok := spec.Type.(*ast.StructType)
	if !ok {
		return []string{fmt.Sprintf("type %s %s", spec.Name, types.ExprString(spec.Type))}
	}
	names := []string{fmt.Sprintf("type %s struct", spec.Name)}
	for _, field := range structure.Fields.List {
		if len(field.Names) == 0 {
			names = append(names, fmt.Sprintf("embedded %s %s", spec.Name, types.ExprString(field.Type)))
		}
		for _, name := range field.Names {
			names = append(names, fmt.Sprintf("field %s.%s %s", spec.Name, name, types.ExprString(field.Type)))
		}
	}
	return names
}

// typesOf leaves out the names of parameters, on which no caller depends.
func typesOf(fields *ast.FieldList) string {
	if fields == nil {
		return ""
	}
	var list []string
	for _, field := range fields.List {
		for i := 0; i < max(1, len(field.Names)); i++ {
			list = append(list, types.ExprString(field.Type))
		}
	}
	return strings.Join(list, ", ")
}
