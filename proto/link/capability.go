package link

import (
	"fmt"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/versions"
)

// Capability is the feature level of an agent or a bridge. It increases when an operation gets a field that an agent
// must not ignore.
type Capability uint32

const (
	// Current is this build's capability.
	Current Capability = 6
	// Oldest is the lowest peer capability that this build supports. It is the level of the release versions.Oldest.
	Oldest Capability = 6
)

// CheckAgent returns an error if an agent is too old for a bridge that needs the level minimum.
func CheckAgent(version string, level, minimum Capability) error {
	if err := versions.CheckPeer("the agent", version); err != nil {
		return err
	}
	if level < minimum {
		return fmt.Errorf("agent version %q has capability level %d, but this bridge requires at least %d; "+
			"upgrade the agent", version, level, minimum)
	}
	return nil
}

// MaxFrameBytes is the frame size that a transport must support. Most frames are far smaller, but a frame with one
// large change set or row body may approach this size.
const MaxFrameBytes = limits.FrameBytes
