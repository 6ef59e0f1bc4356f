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
// because generated code depends on their exact versions.
func (c *Cache) Tools(ctx context.Context) (string, error) {
	fromSource := []Program{
		devTool("connectrpc.com/connect/cmd/protoc-gen-connect-go"),
		devTool("google.golang.org/grpc/cmd/protoc-gen-go-grpc"),
		devTool("google.golang.org/protobuf/cmd/protoc-gen-go"),
	}
	var names, paths []string
	for _, tool := range []struct {
		source         Program
		version, below string
	}{
		{devTool("github.com/bufbuild/buf/cmd/buf"), "1.66.0", "2.0.0"},
		{devTool("github.com/golangci/golangci-lint/v2/cmd/golangci-lint"), "2.12.2", "3.0.0"},
	} {
		name := tool.source.Name
		dir, err := c.findPrebuilt(ctx,
			prebuiltPackage{name: name, version: tool.version, versionLimit: tool.below, programs: []string{name}})
		switch {
		case err != nil:
			return "", err
		case dir == "":
			fromSource = append(fromSource, tool.source)
		default:
			names, paths = append(names, name), append(paths, filepath.Join(dir, name))
		}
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
