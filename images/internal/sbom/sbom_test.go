package sbom_test

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	cdx "github.com/CycloneDX/cyclonedx-go"

	"github.com/fairlead/fairlead/images/internal/archive"
	"github.com/fairlead/fairlead/images/internal/command"
	"github.com/fairlead/fairlead/images/internal/sbom"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// newJar returns a jar that contains one library.
func newJar(t *testing.T) []byte {
	var content bytes.Buffer
	jar := zip.NewWriter(&content)
	properties := "artifactId=json\r\ngroupId=org.example\r\nversion=2.1.0\r\n"
	must.NoError(t, jar.AddFS(fstest.MapFS{"META-INF/maven/org.example/json/pom.properties": {Data: []byte(properties)}}))
	must.NoError(t, jar.Close())
	return content.Bytes()
}

func TestGenerate_ListsLinkedModulesAndFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "program")
	_, err := command.Run(t.Context(), command.Options{}, "go", "build", "-ldflags=-s -w", "-o", path,
		"./testdata/program")
	must.NoError(t, err)
	program, err := os.ReadFile(path)
	must.NoError(t, err)
	jar := newJar(t)
	content, err := sbom.Generate(sbom.Subject{Name: "test", Type: cdx.ComponentTypeContainer, Files: []archive.File{
		{Name: "program", Mode: archive.Executable, Data: program},
		{Name: "plugin.jar", Mode: archive.Regular, Data: jar},
	}})
	must.NoError(t, err)
	var bom cdx.BOM
	must.NoError(t, json.Unmarshal(content, &bom))
	prefixes := []string{"pkg:golang/stdlib@1.", "pkg:golang/golang.org/x/sync@v", "pkg:maven/org.example/json@2.1.0"}
	for _, prefix := range prefixes {
		if !slices.ContainsFunc(*bom.Components, func(c cdx.Component) bool {
			return strings.HasPrefix(c.PackageURL, prefix)
		}) {
			t.Errorf("no component has a package URL that starts with %s:\n%s", prefix, content)
		}
	}
	if hash := fmt.Sprintf("%x", sha256.Sum256(jar)); !strings.Contains(string(content), hash) {
		t.Errorf("the hash of the jar is missing:\n%s", content)
	}
}

func TestGenerate_RejectsUnknownExecutable(t *testing.T) {
	files := []archive.File{{Name: "script", Mode: archive.Executable, Data: []byte("#!/bin/sh\n")}}
	if _, err := sbom.Generate(sbom.Subject{Files: files}); err == nil || !strings.Contains(err.Error(), "script") {
		t.Errorf("got %v", err)
	}
}
