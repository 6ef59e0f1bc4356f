package repocheck_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMonitoringReadme_ListsEveryDashboard(t *testing.T) {
	const folder = root + "/operator/monitoring"
	page, err := os.ReadFile(filepath.Join(folder, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(folder, "dashboards", "*.json"))
	if err != nil || len(files) == 0 {
		t.Fatal("no dashboards", err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		if !strings.Contains(string(page), "\n| "+name+" | ") {
			t.Errorf("%s/README.md does not describe the %s dashboard", folder, name)
		}
	}
}
