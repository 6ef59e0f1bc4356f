package build

import (
	"errors"
	"fmt"
	"os"
)

// gateHomeVariable is the environment variable that selects a Gate.
const gateHomeVariable = "FAIRLEAD_GATE_HOME"

// Gate returns the distribution in FAIRLEAD_GATE_HOME. It returns a MissingError if the variable is not set.
func Gate() (*Distribution, error) {
	home := os.Getenv(gateHomeVariable)
	if home == "" {
		return nil, &MissingError{Part: "gate", Text: "Gate is missing", Cause: errors.New("set " + gateHomeVariable +
			" to an unpacked distribution")}
	}
	gate, err := readDistribution("gate", home)
	if err != nil {
		return nil, fmt.Errorf("%s=%s: %w; set it to an unpacked Gate distribution (/opt/gate in official images)",
			gateHomeVariable, home, err)
	}
	return gate, nil
}
