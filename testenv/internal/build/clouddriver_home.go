package build

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// homeCandidates returns the Clouddriver in the directory that homeVariable specifies.
func homeCandidates(value string) ([]candidate, error) {
	home, err := filepath.Abs(value)
	if err != nil {
		return nil, err
	}
	o, err := readClouddriverHome(home)
	if _, statErr := os.Stat(home); errors.Is(statErr, fs.ErrNotExist) {
		err = errors.New("directory not found")
	}
	if err != nil {
		return nil, fmt.Errorf(
			"%s=%s: %w; set it to an unpacked Clouddriver distribution (%s in official images)",
			homeVariable, value, err, clouddriverHome)
	}
	return []candidate{o}, nil
}

// readClouddriverHome returns the Clouddriver in an unpacked distribution.
func readClouddriverHome(home string) (candidate, error) {
	found, err := readDistribution("clouddriver", home)
	if err != nil {
		return candidate{}, err
	}
	if !strings.Contains(found.ClassPath, "/lib/clouddriver-kubernetes") {
		return candidate{}, errors.New("the Kubernetes provider is missing: lib/clouddriver-kubernetes*.jar not found")
	}
	return candidate{version: version(found.Version), generation: found.Generation,
		distribution: func(context.Context) (*Distribution, error) { return found, nil }}, nil
}
