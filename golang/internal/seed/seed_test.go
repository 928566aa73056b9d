package seed

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAListIsReadAsEditorsAndShellsSaveIt(t *testing.T) {
	const text = "# ours\r\n10.0.0.1:1\r10.0.0.2:2\n"
	wide := strings.Join(strings.Split(text, ""), "\x00")
	for saved, wanted := range map[string]string{
		"\ufeff" + text:            "[10.0.0.1:1 10.0.0.2:2] <nil>",
		"\xff\xfe" + wide + "\x00": "[10.0.0.1:1 10.0.0.2:2] <nil>",
		"\xfe\xff\x00" + wide:      "[10.0.0.1:1 10.0.0.2:2] <nil>",
		wide:                       "save it as UTF-8",
	} {
		path := filepath.Join(t.TempDir(), "seeds")
		if err := os.WriteFile(path, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(Resolver{IsTrusted: true}.Lookup(context.Background(), "file://"+path))
		if !strings.Contains(got, wanted) {
			t.Errorf("%q gives %s", saved, got)
		}
	}
}
