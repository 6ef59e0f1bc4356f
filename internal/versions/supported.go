package versions

import (
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/util/version"
)

// Oldest is the earliest release whose agents, plugins and bridges work with this one.
const Oldest = "0.7.0"

// ErrUnsupported means that a peer is older than Oldest.
var ErrUnsupported = errors.New("unsupported version")

// CheckPeer returns an error that wraps ErrUnsupported if a peer, such as "the agent", has a version before Oldest. A
// development build counts as the release that it leads to. Every release reports a semantic version, so any other text
// is not an earlier release.
func CheckPeer(peer, reported string) error {
	parsed, err := version.ParseSemantic(reported)
	if err != nil {
		return nil //nolint:nilerr // The version is not that of a release.
	}
	oldest := version.MustParseSemantic(Oldest)
	if version.MajorMinor(parsed.Major(), parsed.Minor()).AtLeast(version.MajorMinor(oldest.Major(), oldest.Minor())) {
		return nil
	}
	return fmt.Errorf("%w: %s has version %d.%d.%d; upgrade it to %s first", ErrUnsupported, peer, parsed.Major(),
		parsed.Minor(), parsed.Patch(), Oldest)
}
