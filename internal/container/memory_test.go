package container

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReadMemoryLimit_SupportsBothCgroupVersions(t *testing.T) {
	for name, c := range map[string]struct {
		v2, v1 string
		want   int64
	}{
		"version 2":             {"536870912\n", "", 512 << 20},
		"version 1":             {"", "268435456\n", 256 << 20},
		"none in version 2":     {"max\n", "", 0},
		"none in version 1":     {"", "9223372036854771712\n", 0},
		"no container at all":   {"", "", 0},
		"version 2 comes first": {"1048576\n", "2097152\n", 1 << 20},
	} {
		var files []string
		for i, content := range []string{c.v2, c.v1} {
			file := filepath.Join(t.TempDir(), string(rune('a'+i)))
			files = append(files, file)
			if content == "" {
				continue
			}
			if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := readMemoryLimit(files); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestEffectiveLimit_UsesLowerLimit(t *testing.T) {
	for _, c := range []struct{ container, soft, want int64 }{
		{0, unlimitedBytes, 0},
		{640, unlimitedBytes, 640},
		{640, 600, 640},
		{640, 256, 320},
		{0, 512, 640},
	} {
		if got := effectiveLimit(c.container, c.soft); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
