package accountcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInlineKubeconfig_EmbedsReferencedFiles(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"ca.pem": "ABC", "token": "\uFEFFs3cret\r\n",
		"kubeconfig": `current-context: prod
clusters: [{name: c, cluster: {server: "https://a", certificate-authority: ca.pem}}]
users: [{name: u, user: {tokenFile: token}}, {name: other, user: {token: another-s3cret}}]
contexts: [{name: prod, context: {cluster: c, user: u}}, {name: test, context: {cluster: c, user: gone}}]`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(dir, "kubeconfig")
	text, err := inlineKubeconfig(file, "")
	if err != nil || !strings.Contains(text, "certificate-authority-data: QUJD") ||
		!strings.Contains(text, "token: s3cret\n") || strings.Contains(text, "another") {
		t.Errorf("%v\n%s", err, text)
	}
	if _, err := inlineKubeconfig(file, "test"); err == nil || !strings.Contains(err.Error(),
		file+`: user "gone" does not exist`) || strings.Contains(err.Error(), "s3cret") {
		t.Error(err)
	}
}
