package build

import (
	"context"
	"os/exec"
	"path/filepath"
)

const (
	operatorProgram = "spinnaker-operator"
	// The Operator's release pins this Halyard, which has endpoints that Spinnaker's Halyard lacks.
	operatorImage, operatorHalyardImage = "armory/spinnaker-operator:1.4.0", "armory/halyard:operator-a6ac1d4"
)

// Operator returns the Spinnaker Operator's program and its Halyard. It finds them as Service does, with the variables
// FAIRLEAD_OPERATOR_… and FAIRLEAD_OPERATOR_HALYARD_….
func (c *Cache) Operator(ctx context.Context) (program string, halyard *Distribution, err error) {
	home, err := c.findHome(ctx, "operator", operatorImage, "/usr/local/bin", func(home string) error {
		_, err := exec.LookPath(home + "/" + operatorProgram)
		return err
	})
	if err != nil {
		return "", nil, err
	}
	if program, err = filepath.Abs(filepath.Join(home, operatorProgram)); err != nil {
		return "", nil, err
	}
	home, err = c.findHome(ctx, "operator-halyard", operatorHalyardImage, "/opt/halyard", func(home string) error {
		_, err := readDistribution("halyard", home)
		return err
	})
	if err != nil {
		return "", nil, err
	}
	halyard, err = readDistribution("halyard", home)
	return program, halyard, err
}
