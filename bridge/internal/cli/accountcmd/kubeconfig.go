package accountcmd

import (
	"fmt"
	"path/filepath"

	"github.com/fairlead/fairlead/internal/kubeconfig"
	"github.com/fairlead/fairlead/internal/textfile"
)

// inlineKubeconfig reads a kubeconfig file and returns a kubeconfig that contains only the named context. An empty name
// selects the current context. The result embeds all referenced files, because those files exist only on this machine.
func inlineKubeconfig(file, context string) (string, error) {
	content, err := textfile.ReadBytes(file)
	if err != nil {
		return "", err
	}
	parsed, err := kubeconfig.Parse(content)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	selected, err := parsed.Context(context)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	selected.ResolvePaths(filepath.Dir(file))
	if err := selected.InlineFiles(); err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	text, err := selected.Marshal()
	return string(text), err
}
