package sbom_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"

	"github.com/fairlead/fairlead/images/internal/archive"
	"github.com/fairlead/fairlead/images/internal/command"
	"github.com/fairlead/fairlead/images/internal/sbom"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestGenerate_ListsLinkedModulesAndFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "program")
	_, err := command.Run(t.Context(), command.Options{}, "go", "build", "-ldflags=-s -w", "-o", path,
		"./testdata/program")
	must.NoError(t, err)
	program, err := os.ReadFile(path)
	must.NoError(t, err)
	content, err := sbom.Generate(sbom.Subject{Name: "test", Type: cdx.ComponentTypeContainer, Files: []archive.File{
		{Name: "program", Mode: archive.Executable, Data: program},
		{Name: "plugin.jar", Mode: archive.Regular, Data: []byte("jar")},
	}})
	must.NoError(t, err)
	var bom cdx.BOM
	must.NoError(t, json.Unmarshal(content, &bom))
	for _, prefix := range []string{"pkg:golang/stdlib@1.", "pkg:golang/golang.org/x/sync@v"} {
		if !slices.ContainsFunc(*bom.Components, func(c cdx.Component) bool {
			return strings.HasPrefix(c.PackageURL, prefix)
		}) {
			t.Errorf("no component has a package URL that starts with %s:\n%s", prefix, content)
		}
	}
	if hash := fmt.Sprintf("%x", sha256.Sum256([]byte("jar"))); !strings.Contains(string(content), hash) {
		t.Errorf("the hash of the jar is missing:\n%s", content)
	}
}

func TestGenerate_RejectsUnknownExecutable(t *testing.T) {
	files := []archive.File{{Name: "script", Mode: archive.Executable, Data: []byte("#!/bin/sh\n")}}
	if _, err := sbom.Generate(sbom.Subject{Files: files}); err == nil || !strings.Contains(err.Error(), "script") {
		t.Errorf("got %v", err)
	}
}
