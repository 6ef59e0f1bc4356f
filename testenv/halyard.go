package testenv

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/fixture"
	"github.com/fairlead/fairlead/testenv/internal/process"
)

const (
	// HalyardBOM is the only Spinnaker version that Halyard and the Operator can deploy in a test. Its bill of
	// materials has Clouddriver and Gate, so the other services must be disabled in their service settings.
	HalyardBOM = "local:2026.2.3"

	// halyardPort is where hal and the Operator expect the daemon.
	halyardPort           = 8064
	installerStartTimeout = 5 * time.Minute
)

// Halyard is a real Halyard. It runs in a node's network, which has no route to any outside host.
type Halyard struct {
	// Dir is the daemon's ~/.hal, and CLI is the path of hal. Start sets both.
	Dir, CLI string

	distribution *build.Distribution
}

// FindHalyard returns the provided Halyard, or skips the test.
func FindHalyard(t testing.TB) *Halyard {
	t.Helper()
	distribution, err := fixture.OpenCache(t).Service(t.Context(), "halyard")
	SkipIfMissing(t, "a real Halyard", err)
	return &Halyard{distribution: distribution}
}

// Start runs the daemon until the test ends. env must have a Node, which can run one Halyard or one Operator.
func (h *Halyard) Start(t testing.TB, env *Env) {
	t.Helper()
	if env.Node == nil || env.Node.IsProvided() {
		t.Fatalf("Halyard requires a node of its own; use NodeCluster, and unset %s", KubeconfigVariable)
	}
	java, err := fixture.OpenCache(t).JavaFor(t.Context(), h.distribution.ClassPath, h.distribution.Main)
	SkipIfMissing(t, "Java", err)
	dir := t.TempDir()
	spec, err := installService("halyard", dir, java.Program, h.distribution, map[string]any{
		"server":                               map[string]any{"address": "127.0.0.1", "port": halyardPort},
		"grpc.enabled":                         false,
		"url-handler.trailing-slash.enabled":   false,
		"spinnaker.config.input.gcs.enabled":   false,
		"spinnaker.config.input.writerEnabled": false,

		"spinnaker.extensibility.enable-default-repositories": false,
	})
	if err != nil {
		t.Fatal(err)
	}
	h.Dir, h.CLI = filepath.Join(spec.Dir, ".hal"), filepath.Join(dir, "bin", "hal")
	writeTree(t, filepath.Join(h.Dir, ".boms"), localBOM())
	writeTree(t, filepath.Dir(h.CLI), map[string]string{"hal": fmt.Sprintf("#!/bin/sh\n"+
		`exec %s -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp %q com.netflix.spinnaker.halyard.cli.Main "$@"`,
		strings.Join(env.Node.wrapCommand(strconv.Quote(java.Program)), " "), h.distribution.ClassPath)})
	path := "PATH=" + filepath.Dir(Program(t, KubectlProgram)) + ":" + os.Getenv("PATH")
	spec.Args = append([]string{"env", path, "NO_GCE_CHECK=true"}, spec.Args...)
	health := "http://" + env.Node.Forward(t, loopback(halyardPort)) + "/health"
	env.Node.startProcess(t, spec, func(ctx context.Context) error { return probe(ctx, health) })
}

// localBOM returns the files of HalyardBOM. Halyard appends its generated settings to these base profiles.
func localBOM() map[string]string {
	version := strings.TrimPrefix(HalyardBOM, "local:")
	files := map[string]string{
		"bom/" + version + ".yml": fmt.Sprintf(`version: %s
services: {defaultArtifact: {version: %q}}
dependencies: {defaultArtifact: {version: "5"}}
artifactSources: {dockerRegistry: ghcr.io/spinnaker}
`, version, HalyardBOM),
		"gate/gate.yml": "server: {port: 8084}\n",
	}
	for _, suffix := range []string{"", "-caching", "-ro", "-ro-deck", "-rw"} {
		files["clouddriver/clouddriver"+suffix+".yml"] = "server: {port: 7002}\n"
	}
	return files
}

// writeTree writes executable files by relative path.
func writeTree(t testing.TB, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

// wrapCommand returns a command that runs command in the node's network.
func (n *Node) wrapCommand(command ...string) []string {
	return append([]string{"/usr/bin/env", "nsenter", "--net", "--target", strconv.Itoa(n.PID)}, command...)
}

// startProcess runs a process in the node's network until the test ends, and waits until ready returns nil.
func (n *Node) startProcess(t testing.TB, spec process.Spec, ready func(context.Context) error) {
	t.Helper()
	spec.Args, spec.Log = n.wrapCommand(spec.Args...), filepath.Join(spec.Dir, spec.Name+".log")
	p := fixture.Start(t, t.TempDir(), spec)
	if err := process.Await(t.Context(), p, installerStartTimeout, ready); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("end of %s:\n%s", spec.Log, process.TailLog(spec.Log))
		}
	})
}
