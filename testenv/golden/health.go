package golden

import (
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed" // for healthRecorder
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

//go:embed RecordHealth.java
var healthRecorder []byte

// GenerateHealth records what the status handlers of each Clouddriver version return for the objects in corpus.yaml in
// g.Directory, and writes golden/RELEASE.jsonl there. It needs a JDK, and starts no server.
func GenerateHealth(ctx context.Context, g GenerateOptions) error {
	cases, err := readHealthCorpus(filepath.Join(g.Directory, "corpus.yaml"))
	if err != nil {
		return err
	}
	cache, err := build.Open()
	if err != nil {
		return err
	}
	for _, version := range g.Versions {
		clouddriver, err := cache.Clouddriver(ctx, version)
		if err != nil {
			return err
		}
		java, err := cache.JavaFor(ctx, clouddriver.ClassPath, clouddriver.Main)
		if err != nil {
			return err
		}
		results, err := runHealthRecorder(ctx, java.Program, clouddriver.ClassPath, cases)
		if err != nil {
			return fmt.Errorf("clouddriver %s: %w", version, err)
		}
		file := filepath.Join(g.Directory, "golden", clouddriver.Release+".jsonl")
		if err := os.WriteFile(file, results, 0o644); err != nil {
			return err
		}
		_, _ = fmt.Fprintf(g.Progress, "%s: wrote %s\n", version, file)
	}
	return nil
}

// readHealthCorpus returns the recorder's input. Each case gets a digest of its object, with which the tests detect an
// outdated recording.
func readHealthCorpus(file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var cases []struct {
		Name   string          `json:"name"`
		Object json.RawMessage `json:"object"`
		Digest string          `json:"digest"`
	}
	if err := yaml.Unmarshal(text, &cases); err != nil {
		return nil, fmt.Errorf("parse %s: %w", file, err)
	}
	for i := range cases {
		cases[i].Digest = fmt.Sprintf("%.8x", sha256.Sum256(cases[i].Object))
	}
	return json.Marshal(cases)
}

func runHealthRecorder(ctx context.Context, java, classPath string, cases []byte) (_ []byte, err error) {
	dir, err := os.MkdirTemp("", "fairlead-golden-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	source, results := filepath.Join(dir, "RecordHealth.java"), filepath.Join(dir, "results.jsonl")
	// The class path can be too long for a command line.
	arguments := filepath.Join(dir, "java.args")
	if err := errors.Join(
		os.WriteFile(source, healthRecorder, 0o600),
		os.WriteFile(arguments, fmt.Appendf(nil, "-cp %q\n", classPath), 0o600),
	); err != nil {
		return nil, err
	}
	command := exec.CommandContext(ctx, java, "-XX:TieredStopAtLevel=1", "@"+arguments, source, results)
	command.Stdin = bytes.NewReader(cases)
	if output, err := command.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("run RecordHealth.java: %w\n%s", err, output)
	}
	return os.ReadFile(results)
}
