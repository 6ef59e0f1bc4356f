package build

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// pinnedTool is a Go program that only some targets need. It is not in testenv/tools/go.mod, where its dependencies
// would change those of the other tools.
type pinnedTool struct {
	prebuiltPackage
	// source is the main package. If the prebuilt package has no name, the tool is always built from source.
	source string
}

func pinnedTools() map[string]pinnedTool {
	return map[string]pinnedTool{
		"actionlint": {
			prebuiltPackage{name: "actionlint", version: "1.7.12", versionLimit: "2.0.0",
				programs: []string{"actionlint"}},
			"github.com/rhysd/actionlint/cmd/actionlint",
		},
		// Other versions of cosign differ in the flags that keep signing and verification offline.
		"cosign": {
			prebuiltPackage{name: "cosign", version: "3.0.4", versionLimit: "3.0.5", programs: []string{"cosign"},
				versionArg: "version"},
			"github.com/sigstore/cosign/v3/cmd/cosign",
		},
		"govulncheck": {
			prebuiltPackage{version: "1.11.0", programs: []string{"govulncheck"}},
			"golang.org/x/vuln/cmd/govulncheck",
		},
		"helm": {
			prebuiltPackage{
				name: "kubernetes-helm", version: "4.2.0", versionLimit: "5.0.0", programs: []string{"helm"},
				versionArg: "version",
			},
			"helm.sh/helm/v4/cmd/helm",
		},
		"helm3": {
			prebuiltPackage{
				name: "kubernetes-helm", version: "3.19.0", versionLimit: "4.0.0", programs: []string{"helm"},
				versionArg: "version",
			},
			"helm.sh/helm/v3/cmd/helm",
		},
	}
}

// PinnedTool returns the path of one of pinnedTools. It uses PATH if the version fits, then conda-forge, and otherwise
// builds the tool from source.
func (c *Cache) PinnedTool(ctx context.Context, name string) (string, error) {
	tool, isKnown := pinnedTools()[name]
	if !isKnown {
		names := slices.Sorted(maps.Keys(pinnedTools()))
		return "", fmt.Errorf("unknown tool %q: choose from %s", name, strings.Join(names, ", "))
	}
	if tool.name != "" {
		if dir, err := c.findPrebuilt(ctx, tool.prebuiltPackage); err != nil {
			return "", err
		} else if dir != "" {
			return filepath.Join(dir, tool.programs[0]), nil
		}
	}
	// govulncheck can only analyze code for the Go version that it was built with.
	key, err := Digest(nil, tool.source, tool.version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	if err != nil {
		return "", err
	}
	dir, err := c.Once(ctx, name, key, func(dir string) error {
		c.reportProgress("compiling %s %s", name, tool.version)
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		env := append(Flags(), "GOBIN="+dir, "GOOS="+runtime.GOOS, "GOARCH="+runtime.GOARCH)
		env = append(env, CompilerEnv()...)
		_, err := Run(ctx, c.Root, env, "go", "install", tool.source+"@v"+tool.version)
		return explainBuildError(err)
	})
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, tool.programs[0]), nil
}
