//go:build ignore

// Prints what a package exports, one fact a line, from the file that `go list -export` names.
package main

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
)

const path = "github.com/hashicorp/memberlist"

func main() {
	open := func(string) (io.ReadCloser, error) { return os.Open(os.Args[1]) }
	pkg, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(path)
	if err != nil {
		log.Fatal(err)
	}
	for _, name := range pkg.Scope().Names() {
		if !token.IsExported(name) {
			continue
		}
		switch object := pkg.Scope().Lookup(name).(type) {
		case *types.Const:
			fmt.Println("const", name, object.Type(), object.Val())
		case *types.Var:
			fmt.Println("var", name, describe(object.Type()))
		case *types.Func:
			fmt.Println("func", name, describe(object.Type()))
		case *types.TypeName:
			printType(name, object.Type())
		}
	}
}

func printType(name string, t types.Type) {
	switch shape := t.Underlying().(type) {
	case *types.Struct:
		// A literal without keys depends on the order of the fields, and on there being no private one.
		exported := 0
		for i := 0; i < shape.NumFields(); i++ {
			if field := shape.Field(i); field.Exported() {
				fmt.Println("field", name, exported, field.Name(), describe(field.Type()), shape.Tag(i))
				exported++
			}
		}
		fmt.Println("type", name, "struct, with private fields:", exported < shape.NumFields())
	case *types.Interface:
		fmt.Println("type", name, "interface, methods:", shape.NumMethods())
	default:
		fmt.Println("type", name, describe(shape))
	}
	for _, receiver := range []types.Type{t, types.NewPointer(t)} {
		methods := types.NewMethodSet(receiver)
		for i := 0; i < methods.Len(); i++ {
			if method := methods.At(i).Obj(); method.Exported() {
				fmt.Println("method", receiver, method.Name(), describe(method.Type()))
			}
		}
	}
}

// describe leaves out the names of parameters and of aliases, on which no caller depends.
func describe(t types.Type) string {
	switch t := t.(type) {
	case *types.Alias:
		return describe(t.Rhs())
	case *types.Slice:
		return "[]" + describe(t.Elem())
	case *types.Signature:
		return fmt.Sprintf("func%s %s variadic: %t", describe(t.Params()), describe(t.Results()), t.Variadic())
	case *types.Tuple:
		parts := make([]string, t.Len())
		for i := range parts {
			parts[i] = describe(t.At(i).Type())
		}
		return fmt.Sprint(parts)
	}
	return t.String()
}
