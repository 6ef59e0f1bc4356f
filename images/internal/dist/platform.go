package dist

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
)

// Platform is an operating system and an architecture, such as linux/amd64.
type Platform string

// Host is the platform of this machine.
const Host = Platform(runtime.GOOS + "/" + runtime.GOARCH)

// Platforms returns the platforms of a complete release.
func Platforms() []Platform {
	return []Platform{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64", "windows/amd64"}
}

// ParsePlatforms parses a list that is separated by commas or spaces. An empty list selects all platforms. The order of
// the result does not depend on the order of the list.
func ParsePlatforms(list string) ([]Platform, error) {
	names := strings.Fields(strings.ReplaceAll(list, ",", " "))
	for _, name := range names {
		if !slices.Contains(Platforms(), Platform(name)) {
			return nil, fmt.Errorf("unknown platform %q in PLATFORMS; choose from %s", name, Platforms())
		}
	}
	return slices.DeleteFunc(Platforms(), func(p Platform) bool {
		return len(names) > 0 && !slices.Contains(names, string(p))
	}), nil
}

// OS returns the operating system as GOOS names it.
func (p Platform) OS() string {
	os, _, _ := strings.Cut(string(p), "/")
	return os
}

// Arch returns the architecture as GOARCH names it.
func (p Platform) Arch() string {
	_, arch, _ := strings.Cut(string(p), "/")
	return arch
}

// HasImages reports whether the release has images for the platform. Other platforms have only the CLI.
func (p Platform) HasImages() bool { return p.OS() == "linux" }

// executable returns the file name of a program.
func (p Platform) executable(program string) string {
	if p.OS() == "windows" {
		return program + ".exe"
	}
	return program
}

// baseName returns the name of a program's archive or SBOM without the extension.
func (p Platform) baseName(program, version string) string {
	return strings.Join([]string{program, version, p.OS(), p.Arch()}, "_")
}
