package scan

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
)

const kubeconfigWithFiles = `{"apiVersion":"v1","kind":"Config","current-context":"a","clusters":[{"name":"c","cluster":{"server":"https://x","certificate-authority":"ca.pem"}}],
"users":[{"name":"u","user":{"tokenFile":"/run/token"}}],"contexts":[{"name":"a","context":{"cluster":"none"}},{"name":"b","context":{"cluster":"c","user":"u"}}]}`

func TestCredentials_InlineIntoDefinition(t *testing.T) {
	c := Credentials{Context: "b", Kubeconfig: []byte(kubeconfigWithFiles)}
	if missing := strings.Join(c.missingFiles(), " "); missing != "ca.pem /run/token" {
		t.Errorf("missing: %s", missing)
	}
	definition := []byte(`{"name":"x","kubeconfigFile":"/k","context":"b","serviceAccount":false,"namespaces":["shop"]}`)
	if _, err := c.inlineInto(definition); !errors.Is(err, errCredentialsNotReported) {
		t.Errorf("without the files: %v", err)
	}
	before := c.digest()
	c.Files = map[string][]byte{"ca.pem": []byte("an authority"), "/run/token": []byte("s3cret\n")}
	if len(c.missingFiles()) > 0 || c.digest() == before {
		t.Errorf("missing %v, digest %s", c.missingFiles(), c.digest())
	}
	inlined, err := c.inlineInto(definition)
	if err != nil {
		t.Fatal(err)
	}
	var d struct {
		Name, KubeconfigFile, KubeconfigContents, Context string
		Namespaces                                        []string
	}
	if err := json.Unmarshal(inlined, &d); err != nil || d.KubeconfigFile+d.Context != "" || len(d.Namespaces) != 1 ||
		!strings.Contains(d.KubeconfigContents, "token: s3cret") || strings.Contains(d.KubeconfigContents, "none") {
		t.Errorf("%v %s", err, inlined)
	}
	c.Problem = "the vault is sealed"
	if _, err := c.inlineInto(definition); err == nil || err.Error() != c.Problem || c.missingFiles() != nil {
		t.Errorf("%v, missing %v", err, c.missingFiles())
	}
}

func TestCredentialsRefKey_MatchesClouddriverPrecedence(t *testing.T) {
	for definition, want := range map[string]string{
		`{"kubeconfigContents":"apiVersion: v1"}`:                            "",
		`{"kubeconfigContents":"fairlead-sealed:x"}`:                         "",
		`{"kubeconfigContents":"encrypted:vault!e:x","serviceAccount":null}`: "kubeconfigContents",
		`{"kubeconfigContents":"secret://vault?k=x"}`:                        "kubeconfigContents",
		`{"kubeconfigContents":"apiVersion: v1","kubeconfigFile":"/k"}`:      "kubeconfigFile",
		`{"kubeconfigFile":"/k","serviceAccount":true}`:                      "serviceAccount",
		`no object`: "",
	} {
		if got := externalCredentialsKey([]byte(definition)); got != want {
			t.Errorf("%s: %q, want %q", definition, got, want)
		}
	}
}

// Clouddriver quotes the name of a missing file. If the reference resolves to a secret's text, that text is the name.
func TestCredentials_RedactSecretInFileName(t *testing.T) {
	missing := func(name string) string { return `File "` + name + `" not found or is not readable` }
	for _, c := range []struct {
		file, problem string
		wantVisible   bool
	}{
		{"/etc/k", missing("/etc/k"), true},
		{"encryptedFile:vault!e:secret!p:k", "the vault is sealed", true},
		{"encrypted:vault!e:secret!p:k", missing("hunter2"), false},
		{"token: hunter2\nkind: Config", missing("token: hunter2\nkind: Config"), false},
		{`{"token":"hunter2"}`, `{"token":"hunter2"}: File name too long`, false},
		{"/etc/k", missing(strings.Repeat("aHVudGVyMg", 50)), false},
	} {
		definition, _ := json.Marshal(map[string]string{"kubeconfigFile": c.file})
		_, err := Credentials{Problem: c.problem}.inlineInto(definition)
		if err == nil || (err.Error() == c.problem) != c.wantVisible || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", c.file, err)
		}
	}
}
