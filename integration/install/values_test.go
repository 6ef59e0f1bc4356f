package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// TestChart_AcceptsMigratedArmoryValues renders the chart with the output of `fairlead migrate values`, after adding
// the settings that its comments ask the user for.
func TestChart_AcceptsMigratedArmoryValues(t *testing.T) {
	files, err := filepath.Glob("../../bridge/internal/cli/testdata/values/*.out.yaml")
	must.NoError(t, err)
	if len(files) < 3 {
		t.Fatalf("only %v", files)
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		must.NoError(t, err)
		migrated := map[string]any{}
		must.NoError(t, yaml.Unmarshal(content, &migrated))
		bridge, _ := migrated["bridge"].(map[string]any)
		bridge["caPin"] = "sha256:" + strings.Repeat("a", 64)
		if bridge["address"] == "" {
			bridge["address"] = "bridges.example.com:9091"
		}
		rendered, err := helmTemplate(chartDirectory, "prod", "fairlead", migrated)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			continue
		}
		_, err = ParseObjects(rendered)
		must.NoError(t, err)
	}
}
