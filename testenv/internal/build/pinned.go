package build

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// pinnedTool is a Go program that only some targets need. It is not in testenv/tools/go.mod, where its dependencies
// would change those of the other tools.
type pinnedTool struct {
	prebuilt
	// source is the main package. If the prebuilt package has no name, the tool is always built from source.
	source string
}

func pinnedTools() []pinnedTool {
	return []pinnedTool{
		{
			prebuilt{name: "actionlint", version: "1.7.12", below: "2.0.0", programs: []string{"actionlint"}},
			"github.com/rhysd/actionlint/cmd/actionlint",
		},
		// Other versions of cosign differ in the flags that keep signing and verification offline.
		{
			prebuilt{name: "cosign", version: "3.0.4", below: "3.0.5", programs: []string{"cosign"}, query: "version"},
			"github.com/sigstore/cosign/v3/cmd/cosign",
		},
		{prebuilt{version: "1.11.0", programs: []string{"govulncheck"}}, "golang.org/x/vuln/cmd/govulncheck"},
		{
			prebuilt{
				name: "kubernetes-helm", version: "4.2.0", below: "5.0.0", programs: []string{"helm"}, query: "version",
			},
			"helm.sh/helm/v4/cmd/helm",
		},
	}
}

// PinnedTool returns the path of actionlint, cosign, govulncheck or helm. It uses PATH if the version fits, then
// conda-forge, and otherwise builds the tool from source.
func (c *Cache) PinnedTool(ctx context.Context, name string) (string, error) {
	tools := pinnedTools()
	i := slices.IndexFunc(tools, func(t pinnedTool) bool { return t.programs[0] == name })
	if i < 0 {
		var names []string
		for _, t := range tools {
			names = append(names, t.programs[0])
		}
		return "", fmt.Errorf("unknown tool %q: choose from %s", name, strings.Join(names, ", "))
	}
	tool := tools[i]
	if tool.name != "" {
		if dir, err := c.findPrebuilt(ctx, tool.prebuilt); err != nil {
			return "", err
		} else if dir != "" {
			return filepath.Join(dir, name), nil
		}
	}
	// govulncheck can only analyze code for the Go version that it was built with.
	key, err := Digest(nil, tool.source, tool.version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	if err != nil {
		return "", err
	}
	dir, err := c.Once(ctx, name, key, func(dir string) error {
		c.tell("compiling %s %s", name, tool.version)
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		env := append(Flags(), "GOBIN="+dir, "GOOS="+runtime.GOOS, "GOARCH="+runtime.GOARCH, "GOGC=400")
		_, err := Run(ctx, c.Root, env, "go", "install", tool.source+"@v"+tool.version)
		return explain(err)
	})
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, name), nil
}
