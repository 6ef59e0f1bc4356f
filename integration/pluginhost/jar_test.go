package pluginhost

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// A release of Clouddriver can replace its JSON library, and must never load a class from the plugin's copy.
func TestJar_UsesNoJSONLibraryOfClouddriver(t *testing.T) {
	path, err := testenv.PluginJar(t.Context(), t.Output())
	testenv.SkipIfMissing(t, "the plugin's jar", err)
	jar, err := zip.OpenReader(path)
	must.NoError(t, err)
	defer func() { _ = jar.Close() }()

	libraries := []string{"com/fasterxml/jackson/", "tools/jackson/", "com/google/gson/"}
	classCount := 0
	for _, file := range jar.File {
		if !strings.HasSuffix(file.Name, ".class") {
			continue
		}
		classCount++
		if !strings.HasPrefix(file.Name, "io/fairlead/") {
			t.Errorf("%s is outside of the plugin's packages", file.Name)
		}

		class, err := fs.ReadFile(jar, file.Name)
		must.NoError(t, err)
		for _, library := range libraries {
			if bytes.Contains(class, []byte(library)) {
				t.Errorf("%s refers to %s", file.Name, library)
			}
		}
	}
	if classCount == 0 {
		t.Errorf("%s has no classes", path)
	}
}
