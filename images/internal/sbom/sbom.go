// Package sbom writes CycloneDX software bills of materials. It lists the libraries that the Go linker or Maven
// recorded in each file, so an SBOM describes the shipped bytes and does not depend on the machine that wrote it.
package sbom

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"

	"github.com/fairlead/fairlead/images/internal/archive"
)

// Subject is the archive or image that an SBOM describes.
type Subject struct {
	Name    string
	Type    cdx.ComponentType
	Version string
	Created time.Time
	// Files are the subject's contents. Each executable file must be a Go program.
	Files []archive.File
}

// Generate returns the SBOM of a subject as JSON.
func Generate(s Subject) ([]byte, error) {
	components := map[string]cdx.Component{}
	subject := cdx.Dependency{Ref: s.Name, Dependencies: &[]string{}}
	var dependencies []cdx.Dependency
	for _, f := range s.Files {
		file := cdx.Component{
			BOMRef: "file:" + f.Name, Type: cdx.ComponentTypeFile, Name: f.Name,
			Hashes: &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: fmt.Sprintf("%x", sha256.Sum256(f.Data))}},
		}
		libraries, err := listLibraries(f)
		if err != nil {
			return nil, fmt.Errorf("list the libraries of %s: %w", f.Name, err)
		}
		if len(libraries) > 0 {
			maps.Copy(components, libraries)
			refs := slices.Sorted(maps.Keys(libraries))
			dependencies = append(dependencies, cdx.Dependency{Ref: file.BOMRef, Dependencies: &refs})
			file.Type, file.Version = cdx.ComponentTypeApplication, s.Version
		}
		components[file.BOMRef] = file
		*subject.Dependencies = append(*subject.Dependencies, file.BOMRef)
	}
	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{Timestamp: s.Created.UTC().Format(time.RFC3339), Component: &cdx.Component{
		BOMRef: s.Name, Type: s.Type, Name: s.Name, Version: s.Version,
		Licenses: &cdx.Licenses{{License: &cdx.License{ID: "Apache-2.0"}}},
	}}
	bom.Components = new(slices.SortedFunc(maps.Values(components), func(a, b cdx.Component) int {
		return strings.Compare(a.BOMRef, b.BOMRef)
	}))
	bom.Dependencies = new(append(dependencies, subject))
	var out bytes.Buffer
	err := cdx.NewBOMEncoder(&out, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_6)
	return out.Bytes(), err
}
