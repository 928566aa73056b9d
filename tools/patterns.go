//go:build ignore

// Prints regular expressions with the verdict of Go's regexp, for comparison with src/base/pattern.c:
//
//	go run tools/patterns.go | build/dev/tests/base/test-base-pattern --compare
//
// A line "T xHEX -" is a text. A line "P xHEX VERDICT" is a pattern; its verdict is "-" if Go refuses it, or else one
// digit for each text: 1 if it matches. The output is the same in every run with one version of Go.
package main

import (
	"bufio"
	"fmt"
	"maps"
	"math/rand"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var texts = []string{"", "a", "b", "A", "aa", "ab", "abb", "abab", "aaaa", "a\nb", "a b", "\n", "\v", "\x00", "-", ":",
	"[", "]", "^", "_", "2", "{2}", "a{02}", "k", "\u212a", "\u017f", "\u00e9", "\u00c9", "\u00b5", "\u01c5", "\u0345",
	"\u0378", "\u03b9", "\u4e16", "\U00010300", "\ufffd", "\xff"}

var operators = strings.Fields(`a b . ^ $ | ( ) (?: (?i) (?-i) (?) * + ? {2} {0} {1,} {02} { } [ [^ ] - [: :]
    \Q \E \ \b`)

var others = strings.Fields(`A k é É _ : , 2 < > (? (?i: (?s) (?m) (?U) (?-) (?i-s: (?P<n> (?<n> (?P<1> (?P= (?= (?<!
    {,2} {0,2} {2,1} {1,02} {1001} *? \A \z \Z \B \C \d \D \s \S \w \W \_ \- \n \v \0 \1 \8 \141 \x61 \x6 \x{e9} \x{}
    \x{110000} \x{fffd} \pL \pl \PL \p \p{Lu} \p{^Ll} \P{^Greek} \p{ [:alpha:] [:^lower:] [:word:] [:no:] a-z z-a`)

var out = bufio.NewWriter(os.Stdout)
var printed = map[string]bool{}

func printPattern(pattern string) {
	if printed[pattern] {
		return
	}
	printed[pattern] = true
	verdict := []byte("-")
	if compiled, err := regexp.Compile(pattern); err == nil {
		verdict = slices.Repeat([]byte("0"), len(texts))
		for i, text := range texts {
			if compiled.MatchString(text) {
				verdict[i] = '1'
			}
		}
	}
	fmt.Fprintf(out, "P x%x %s\n", pattern, verdict)
}

// printAll prints every sequence of up to `length` tokens after `prefix`, in each of the `forms`.
func printAll(prefix string, tokens []string, length int, forms ...string) {
	for _, form := range forms {
		printPattern(fmt.Sprintf(form, prefix))
	}
	for i := 0; i < len(tokens) && length > 0; i++ {
		printAll(prefix+tokens[i], tokens, length-1, forms...)
	}
}

func printClasses() {
	names := slices.Concat([]string{"Any", "Assigned", "ASCII", "Nothing"},
		slices.Sorted(maps.Keys(unicode.Categories)), slices.Sorted(maps.Keys(unicode.CategoryAliases)),
		slices.Sorted(maps.Keys(unicode.Scripts)))
	for _, name := range names {
		spellings := []string{name, strings.ToLower(name), strings.ToUpper(name), " " + name + "-", name + "x"}
		printAll("", spellings, 1, `\p{%s}`, `\P{%s}`, `(?i)\p{%s}`, `(?i)[^\p{^%s}a]`)
	}
}

func main() {
	defer out.Flush()
	for _, text := range texts {
		fmt.Fprintf(out, "T x%x -\n", text)
	}
	tokens := slices.Concat(operators, others)
	printClasses()
	printAll("", operators, 3, "%s", "^(%s)$")
	printAll("", tokens, 2, "%s", "^a%s$", "%s)", "%s))", "[%s]", "(?i)[^%s]")
	printAll("", strings.Fields(`{0} {2} {500} {501} {501,} *`), 1, "((){2})%s", "((()%s){2}){0}", "((()%s)*){2}")
	random := rand.New(rand.NewSource(1))
	for len(printed) < 300000 {
		pattern := ""
		for range 3 + random.Intn(5) {
			pattern += tokens[random.Intn(1+random.Intn(len(tokens)))]
		}
		printAll(pattern, nil, 0, "^(%s)$", "[%s]")
	}
}
