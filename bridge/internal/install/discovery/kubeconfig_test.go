package discovery

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestKubeconfigLoader_MergesAsKubectl(t *testing.T) {
	files := []string{"", filepath.Join(t.TempDir(), "missing")}
	for _, content := range []string{
		"clusters: [{name: a, cluster: {server: first, certificate-authority: ca.pem}}]",
		"current-context: a\nclusters: [{name: a, cluster: {server: second, tls-server-name: second}}]",
		"",
		"current-context: b\ncontexts: [{name: a, context: {user: a}}]\nusers: [{name: a, user: {tokenFile: token}}]",
	} {
		file := filepath.Join(t.TempDir(), "config")
		must.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		files = append(files, file)
	}

	rules := &clientcmd.ClientConfigLoadingRules{Precedence: files}
	want, err := rules.Load()
	must.NoError(t, err)
	got, err := kubeconfigLoader{rules}.Load()
	must.NoError(t, err)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
