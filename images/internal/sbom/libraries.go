package sbom

import (
	"archive/zip"
	"bytes"
	"debug/buildinfo"
	"fmt"
	"io/fs"
	"regexp"
	"strings"

	cdx "github.com/CycloneDX/cyclonedx-go"

	"github.com/fairlead/fairlead/images/internal/archive"
)

var mavenVersionPattern = regexp.MustCompile(`(?m)^version=(\S+)`)

// listLibraries returns the libraries that a file contains, by package URL.
func listLibraries(f archive.File) (map[string]cdx.Component, error) {
	if f.Mode == archive.Executable {
		return goModules(f.Data)
	}
	if strings.HasSuffix(f.Name, ".jar") {
		return mavenArtifacts(f.Data)
	}
	return map[string]cdx.Component{}, nil
}

// goModules returns the modules in a program, including the standard library, by package URL.
func goModules(program []byte) (map[string]cdx.Component, error) {
	info, err := buildinfo.Read(bytes.NewReader(program))
	if err != nil {
		return nil, err
	}
	modules := map[string]cdx.Component{}
	add := func(path, version string) {
		url := "pkg:golang/" + path + "@" + strings.ReplaceAll(version, "+", "%2B")
		modules[url] = cdx.Component{
			BOMRef: url, Type: cdx.ComponentTypeLibrary, Name: path, Version: version, PackageURL: url,
		}
	}
	add("stdlib", strings.TrimPrefix(strings.Fields(info.GoVersion)[0], "go"))
	for _, module := range info.Deps {
		add(module.Path, module.Version)
	}
	return modules, nil
}

// mavenArtifacts returns the artifacts that were copied into a jar, by package URL.
func mavenArtifacts(content []byte) (map[string]cdx.Component, error) {
	jar, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, err
	}
	descriptors, err := fs.Glob(jar, "META-INF/maven/*/*/pom.properties")
	if err != nil {
		return nil, err
	}

	artifacts := map[string]cdx.Component{}
	for _, descriptor := range descriptors {
		properties, err := fs.ReadFile(jar, descriptor)
		if err != nil {
			return nil, err
		}
		match := mavenVersionPattern.FindSubmatch(properties)
		if match == nil {
			return nil, fmt.Errorf("%s has no version", descriptor)
		}

		segments := strings.Split(descriptor, "/")
		library := cdx.Component{
			Type: cdx.ComponentTypeLibrary, Group: segments[2], Name: segments[3], Version: string(match[1]),
		}
		library.PackageURL = "pkg:maven/" + library.Group + "/" + library.Name + "@" + library.Version
		library.BOMRef = library.PackageURL
		artifacts[library.PackageURL] = library
	}
	return artifacts, nil
}
