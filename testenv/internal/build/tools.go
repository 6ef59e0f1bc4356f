package build

import (
	"context"
	"os"
	"path/filepath"
)

// devTool returns a program that testenv/tools/go.mod pins.
func devTool(pkg string) Program {
	return Program{
		Name: filepath.Base(pkg), Module: "testenv/tools", Package: pkg, Sources: []string{"go.mod", "go.sum"},
	}
}

// Tools returns a directory that contains buf, its plugins and golangci-lint. The plugins are always built from source,
// because generated code depends on their exact versions. So is the linter, which cannot check code for a newer Go than
// the one that built it.
func (c *Cache) Tools(ctx context.Context) (string, error) {
	fromSource := []Program{
		devTool("connectrpc.com/connect/cmd/protoc-gen-connect-go"),
		devTool("google.golang.org/grpc/cmd/protoc-gen-go-grpc"),
		devTool("google.golang.org/protobuf/cmd/protoc-gen-go"),
		devTool("github.com/golangci/golangci-lint/v2/cmd/golangci-lint"),
	}
	bufDir, err := c.findPrebuilt(ctx,
		prebuiltPackage{name: "buf", version: "1.66.0", versionLimit: "2.0.0", programs: []string{"buf"}})
	if err != nil {
		return "", err
	}
	var names, paths []string
	if bufDir == "" {
		fromSource = append(fromSource, devTool("github.com/bufbuild/buf/cmd/buf"))
	} else {
		names = append(names, "buf")
		paths = append(paths, filepath.Join(bufDir, "buf"))
	}

	built, err := c.Programs(ctx, fromSource...)
	if err != nil {
		return "", err
	}
	for i, program := range fromSource {
		names, paths = append(names, program.Name), append(paths, built[i])
	}
	key, err := Digest(nil, paths...)
	if err != nil {
		return "", err
	}
	return c.Once(ctx, "tools", key, func(dir string) error {
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		for i, name := range names {
			if err := os.Symlink(paths[i], filepath.Join(dir, name)); err != nil {
				return err
			}
		}
		return nil
	})
}
