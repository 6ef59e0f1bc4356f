package manifestfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func service(name string) string {
	return "apiVersion: v1\nkind: Service\nmetadata:\n  name: " + name + "\n"
}

func TestRead_ReadsFilesDirectoriesAndStandardInput(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{
		"app/a.yaml": "\ufeff" + strings.ReplaceAll(service("a")+"---\n# Only a comment.\n---\n"+service("b"),
			"\n", "\r\n"),
		"app/c.JSON":       `{"kind":"List","items":[{"apiVersion":"v1","kind":"Service","metadata":{"name":"c"}}]}`,
		"app/README.md":    "# Shop",
		"app/.hidden.yaml": "{",
		"app/more/d.yml":   service("d"),
		"empty/notes.txt":  "",
		"tab.yml":          "kind: Secret\nstringData:\n\tpassword: hunter2\n",
		"pasted.yml":       "kind: Service\napiVersion:\u00a0v1\nmetadata: {}\n",
		"values.yml":       "replicas: 2\n",
	} {
		must.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		must.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	}
	for _, c := range []struct {
		paths     string
		recursive bool
		want      string
	}{
		{"app", false, "a b c"},
		{"app ./app/a.yaml", true, "a b c d"},
		{"- app/more/d.yml", false, "stdin d"},
		{"app/more/d.yml app/a.yaml", false, "d a b"},
		{"", false, `specify the manifests with -f FILE, -f DIRECTORY or "-f -" for standard input`},
		{"empty", false, "no manifests found in empty; a directory must contain .yaml, .yml or .json files"},
		{"absent.yml", false, "open absent.yml: no such file or directory"},
		{"tab.yml", false, "tab.yml:3: invalid YAML: the line is indented with a tab; use spaces"},
		{"pasted.yml", false, "pasted.yml:2: the line contains a no-break space; replace it with a regular space"},
		{"values.yml", false, "values.yml: a manifest has no kind"},
	} {
		var got []string
		content, err := Read(strings.Fields(c.paths), c.recursive, strings.NewReader(service("stdin")))
		if err != nil {
			got = append(got, err.Error())
		}
		manifests, err := kube.DecodeManifests(content)
		must.NoError(t, err)
		for _, manifest := range manifests {
			got = append(got, manifest.Ref().Name)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%q: got %q, want %q", c.paths, got, c.want)
		}
	}
}
