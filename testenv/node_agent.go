package testenv

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/fixture"
	"github.com/fairlead/fairlead/testenv/internal/registry"
)

// VersionedAgent builds an agent that reports a version, as the agent of a release does, and returns its path. An empty
// commit selects the current sources.
func VersionedAgent(t testing.TB, commit, version string) string {
	t.Helper()
	cache := fixture.OpenCache(t)
	if commit != "" {
		cache = releaseCache(t, commit)
	}
	program := build.Agent()
	program.Flags = release.Build("v" + version).LinkerFlag()
	path, err := cache.Go(t.Context(), program)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// PushAgentImage pushes REGISTRY/fairlead-agent:TAG, whose entrypoint is the program at path, followed by args.
func (n *Node) PushAgentImage(t testing.TB, tag, path string, args ...string) {
	t.Helper()
	n.PushProgramImage(t, release.AgentImage, tag, path, args...)
}

// PushProgramImage pushes REGISTRY/NAME:TAG with only the statically linked program at path, and returns that
// reference. The entrypoint is the program, followed by args.
func (n *Node) PushProgramImage(t testing.TB, name, tag, path string, args ...string) string {
	t.Helper()
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	entrypoint := "/usr/bin/" + name
	var layer bytes.Buffer
	archive := tar.NewWriter(&layer)
	headerErr := archive.WriteHeader(&tar.Header{Name: entrypoint[1:], Mode: 0o755, Size: int64(len(program))})
	_, err = archive.Write(program)
	if err := errors.Join(headerErr, err, archive.Close()); err != nil {
		t.Fatal(err)
	}
	if err := registry.Push(n.Registry, name, tag, layer.Bytes(),
		append([]string{entrypoint}, args...), nil); err != nil {
		t.Fatal(err)
	}
	return n.Registry + "/" + name + ":" + tag
}
