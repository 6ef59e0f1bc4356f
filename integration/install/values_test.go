package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// TestValuesMadeOfTheArmoryScaleAgentsInstallOurAgent renders the chart with what `fairlead migrate values` prints,
// once a person has added what its comments ask for.
func TestValuesMadeOfTheArmoryScaleAgentsInstallOurAgent(t *testing.T) {
	files, err := filepath.Glob("../../bridge/internal/cli/testdata/values/*.out.yaml")
	must.NoError(t, err)
	if len(files) < 3 {
		t.Fatalf("only %v", files)
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		must.NoError(t, err)
		made := map[string]any{}
		must.NoError(t, yaml.Unmarshal(content, &made))
		bridge, _ := made["bridge"].(map[string]any)
		bridge["caPin"] = "sha256:" + strings.Repeat("a", 64)
		if bridge["address"] == "" {
			bridge["address"] = "bridges.example.com:9091"
		}
		rendered, err := HelmTemplate(chartDirectory, "prod", "fairlead", made)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			continue
		}
		_, err = Objects(rendered)
		must.NoError(t, err)
	}
}
