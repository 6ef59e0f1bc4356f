package testenv

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestPreflight_ListsEverythingThatIsMissing(t *testing.T) {
	const (
		jdk   = "JDK 25 or later"
		maven = "Maven 3.10 or later"
		node  = "Node.js 26 or later"
	)
	currentVersions := map[string]string{"javac": "javac 25", "mvn": "Apache Maven 3.10.0", "node": "v26.0.0"}
	all := []string{"go", "mariadbd", "mariadb-install-db", "redis-check-rdb", "mvn", "javac", "node", "npm"}
	for name, test := range map[string]struct {
		target         string
		programs, want []string
		// versions overrides what currentVersions has as the output of a program.
		versions map[string]string
	}{
		"only Go": {target: "test", programs: []string{"go"}, want: []string{"MariaDB", "Redis", jdk, maven}},
		"demo":    {target: "demo", programs: []string{"go"}, want: []string{"MariaDB", "Redis", jdk, maven}},
		"old tools": {target: "check", programs: all,
			versions: map[string]string{"javac": "javac 17.0.15", "mvn": "Apache Maven 3.9.16", "node": "v24.16.0"},
			want:     []string{jdk + ", found 17.0.15", maven + ", found 3.9.16", node + ", found 24.16.0"}},
		"current tools": {target: "check", programs: all},
		"newer tools": {target: "check", programs: all,
			versions: map[string]string{"javac": "javac 28-ea", "mvn": "Apache Maven 4.0.0", "node": "v27.1.0"}},
		"ci": {target: "ci",
			programs: []string{"go", "mariadbd", "mariadb-install-db", "redis-check-rdb", "mvn", "javac"},
			want:     []string{node, "PostgreSQL", "PgBouncer", "A C compiler"}},
	} {
		t.Run(name, func(t *testing.T) {
			bin := t.TempDir()
			for _, program := range test.programs {
				fake := "#!/bin/sh\necho " + cmp.Or(test.versions[program], currentVersions[program]) + "\n"
				must.NoError(t, os.WriteFile(filepath.Join(bin, program), []byte(fake), 0o755))
			}
			command := exec.CommandContext(t.Context(), "bash", "preflight", test.target)
			command.Env = []string{"PATH=" + bin, "FAIRLEAD_TEST_SYSTEM_ROOT=" + bin}
			output, err := command.CombinedOutput()

			var got []string
			itemPattern := regexp.MustCompile(`(?m)^  - (.*?)( \(https:.*\))?$`)
			for _, match := range itemPattern.FindAllStringSubmatch(string(output), -1) {
				got = append(got, match[1])
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("want %q, got:\n%s", test.want, output)
			}
			if wantFailure := len(test.want) > 0; (err != nil) != wantFailure {
				t.Errorf("got error %v, want failure=%t", err, wantFailure)
			}
		})
	}
}
