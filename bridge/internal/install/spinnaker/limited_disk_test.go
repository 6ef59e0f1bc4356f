package spinnaker

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/largeyaml"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestKustomizeBuild_RejectsExpandingYAML(t *testing.T) {
	aliases := largeyaml.Aliases(100)
	for _, c := range []struct{ kustomization, want string }{
		{"resources: [large.yml]", "large.yml: aliases"},
		{aliases, "kustomization.yml: aliases"},
		{fmt.Sprintf("patches: [{patch: %q}]", aliases), "kustomization.yml: aliases"},
	} {
		directory := t.TempDir()
		must.NoError(t, os.WriteFile(filepath.Join(directory, "large.yml"), []byte(aliases), 0o600))
		must.NoError(t, os.WriteFile(filepath.Join(directory, "kustomization.yml"), []byte(c.kustomization), 0o600))

		if _, err := KustomizeBuild(t.Context(), directory); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %.300v, want %q", err, c.want)
		}
	}
}
