package dist

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/fairlead/fairlead/images/internal/archive"
)

// InstallCLI atomically writes the CLI for this machine to path. If the release does not include this machine's
// platform, InstallCLI compiles the CLI.
func (r *Release) InstallCLI(ctx context.Context, tools Toolchain, path string) error {
	program, err := r.hostCLI(ctx, tools)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	temp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(temp.Name()) }()
	_, err = temp.Write(program)
	if err := errors.Join(err, temp.Chmod(archive.Executable), temp.Close()); err != nil {
		return err
	}
	return os.Rename(temp.Name(), path)
}

func (r *Release) hostCLI(ctx context.Context, tools Toolchain) ([]byte, error) {
	if !slices.Contains(r.Platforms, Host) {
		fmt.Fprintf(tools.Progress, "Compiling the CLI for %s\n", Host)
		programs, err := tools.compile(ctx, Host, r.Build, os.TempDir(), "./bridge/cmd/"+cliName)
		return programs[cliName], err
	}
	path := filepath.Join(r.Dir, Host.baseName(cliName, r.Version)+".tar.gz")
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	files, err := archive.ReadTarGz(content)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	program, found := archive.Find(files, cliName)
	if !found {
		return nil, fmt.Errorf("%s does not contain %s", path, cliName)
	}
	return program, nil
}
