package build

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// probeTimeout is how long a tool may take to print its version.
const probeTimeout = time.Minute

// checkVersion returns an error unless "program --version" prints minVersion or a later version. It has its own
// deadline, because Tool.Find takes no context.
func checkVersion(program string, environment []string, minVersion version) error {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	output, err := Run(ctx, "/", environment, program, "--version")
	if err != nil {
		return fmt.Errorf("%s does not start: %w", program, err)
	}

	found := versionNumber.FindString(output)
	if found == "" {
		return fmt.Errorf("%s does not report its version", program)
	}
	if slices.Compare(versionNumbers(version(found)), versionNumbers(minVersion)) < 0 {
		return fmt.Errorf("%s is version %s", program, found)
	}
	return nil
}
