// Command plugin-copy is the entry point of the clouddriver-plugin image, which runs as an init container of
// Clouddriver. It copies the plugin to Clouddriver's plugin directory.
//
//	plugin-copy [-from DIRECTORY] [-to DIRECTORY] [-version]
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/fairlead/fairlead/internal/release"
)

func main() {
	from := flag.String("from", "/plugin", "directory that contains the plugin jar")
	to := flag.String("to", "/opt/plugin/target",
		"destination directory: a volume that the Clouddriver container mounts under its plugins-root-path")
	showVersion := flag.Bool("version", false, "print the version and exit")
	flag.Parse()
	if *showVersion {
		fmt.Println("plugin-copy version", release.Current())
		return
	}
	if err := copyPlugin(os.Stdout, *from, *to); err != nil {
		fmt.Fprintln(os.Stderr, "plugin-copy:", err)
		os.Exit(1)
	}
}

// copyPlugin copies the jar and removes earlier versions, because Clouddriver does not start if it finds the plugin
// twice.
func copyPlugin(out io.Writer, from, to string) error {
	jars, err := filepath.Glob(filepath.Join(from, "*.jar"))
	if err != nil {
		return err
	}
	if len(jars) != 1 {
		return fmt.Errorf("%s contains %d jars; expected only the plugin jar", from, len(jars))
	}
	if info, err := os.Stat(to); err != nil || !info.IsDir() {
		return fmt.Errorf("%s is not a directory; mount the volume that Clouddriver uses under its plugins-root-path at this path",
			to)
	}
	entries, err := os.ReadDir(to)
	if err != nil {
		return err
	}
	name := filepath.Base(jars[0])
	for _, e := range entries {
		if e.Name() != name && strings.HasPrefix(e.Name(), "fairlead-clouddriver-plugin") {
			if err := os.RemoveAll(filepath.Join(to, e.Name())); err != nil {
				return err
			}
		}
	}
	if err := copyFile(jars[0], filepath.Join(to, name)); err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, "copied", name, "to", to)
	return err
}

// copyFile replaces the target atomically, so that a restarting Clouddriver never reads a partial file.
func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	target, err := os.CreateTemp(filepath.Dir(to), ".fairlead-plugin-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(target.Name()) }()
	_, err = io.Copy(target, source)
	if err := errors.Join(err, target.Chmod(0o644), target.Close()); err != nil {
		return err
	}
	return os.Rename(target.Name(), to)
}
