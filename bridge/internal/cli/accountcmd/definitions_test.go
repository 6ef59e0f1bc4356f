package accountcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestReadDefinitions_AcceptsFormatsAndEncodings(t *testing.T) {
	const one, two = `{"kinds":["pod"],"name":"a"}`, `{"name":"b"}`
	for content, want := range map[string][]string{
		one:                           {one},
		"\uFEFF" + one + "\r\n":       {one},
		"[" + one + ",\n" + two + "]": {one, two},
		one + "\n" + two + "\n":       {one, two},
		"kinds: [pod]\nname: a\n":     {one},
		"kinds: [pod]\nname: a # b\n---\r\nname: b\n": {one, two},
		"- {name: a, kinds: [pod]}\n- name: b\n":      {one, two},
		`{"name": "b",}`:                              {two},
		"\xFF\xFE{\x00}\x00":                          {"{}"},
	} {
		file := filepath.Join(t.TempDir(), "accounts")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := readDefinitions(file)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%q: %v %s", content, err, diff)
		}
	}
}

func TestReadDefinitions_RejectsInvalidFile(t *testing.T) {
	for content, want := range map[string]string{
		"":                       "accounts: contains no account definition",
		"s3cret":                 "must contain an account definition or a list of definitions",
		"7":                      "must contain an account definition or a list of definitions",
		"name: a\n\tkinds: []\n": "accounts:2: invalid YAML: the line is indented with a tab",
		"{\"name\": \"\xfc\"}":   "accounts:1: invalid UTF-8",
	} {
		file := filepath.Join(t.TempDir(), "accounts")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readDefinitions(
			file,
		); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
}

func TestReadDefinitions_NamesTheHeadingAboveAList(t *testing.T) {
	for content, heading := range map[string]string{
		"kubernetes:\n  enabled: true\n  accounts:\n  - name: a\n": "kubernetes.accounts",
		"providers: {kubernetes: {accounts: [{name: a}]}}":         "providers.kubernetes.accounts",
		`{"accounts": [{"name": "a"}]}`:                            "accounts",
	} {
		file := filepath.Join(t.TempDir(), "clouddriver.yml")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		want := `has its accounts under "` + heading + `"`
		if _, err := readDefinitions(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
}

func TestPrintScans_DistinguishesRejectedUpdates(t *testing.T) {
	var out strings.Builder
	found := []*adminv1.FoundAccounts{
		{
			Source:  "stored",
			Refused: map[string]string{"served": "context: no context", "new": "kubeconfigContents: missing"},
		},
	}
	printScanResults(&out, found, []*adminv1.DynamicAccount{{Name: "served", State: "ACTIVE"}}, time.Now())
	for _, want := range []string{"update rejected\tserved\tcontext: no context",
		"not imported\tnew\tkubeconfigContents"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}
