package uninstallcmd

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/install"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

func removeFromHalyard(out io.Writer, directory string) error {
	if directory == "" || !spinnaker.IsFile(filepath.Join(directory, "config")) {
		return cmdutil.UsageErrorf("--halyard: %q has no readable config file; specify Halyard's directory, such as ~/.hal", directory)
	}
	result, backup, err := install.RemoveFromHalyard(directory)
	if err != nil {
		return fmt.Errorf("--halyard: %w", err)
	}
	if len(result.Files) == 0 {
		fmt.Fprintf(out, "The current deployment in %s does not include Fairlead. Nothing was changed.\n", directory)
		return nil
	}
	fmt.Fprintf(out, "Removed Fairlead from these files in %s:\n  %s\nThe previous files are in %s.\n", directory,
		strings.Join(result.Files, "\n  "), backup)
	for _, warning := range result.Warnings {
		fmt.Fprintln(out, "Warning:", warning)
	}
	fmt.Fprintln(out, "Next, run:\n  hal deploy apply")
	return nil
}
