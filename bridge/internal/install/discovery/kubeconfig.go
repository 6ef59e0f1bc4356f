package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
)

// kubeconfigLoader loads kubeconfigs as kubectl does, but with limits. A check before client-go's loader would not
// work, because a pipe can be read only once.
type kubeconfigLoader struct {
	*clientcmd.ClientConfigLoadingRules
}

// Load merges the files. The first file that defines an entry takes precedence.
func (l kubeconfigLoader) Load() (*clientcmdapi.Config, error) {
	merged := clientcmdapi.NewConfig()
	for _, file := range slices.Backward(l.GetLoadingPrecedence()) {
		config, err := loadKubeconfig(file)
		if errors.Is(err, fs.ErrNotExist) && !l.IsExplicitFile() {
			continue
		}
		if err != nil {
			return nil, err
		}
		merged.CurrentContext = cmp.Or(config.CurrentContext, merged.CurrentContext)
		maps.Copy(merged.Clusters, config.Clusters)
		maps.Copy(merged.AuthInfos, config.AuthInfos)
		maps.Copy(merged.Contexts, config.Contexts)
	}
	return merged, clientcmd.ResolveLocalPaths(merged)
}

func loadKubeconfig(file string) (*clientcmdapi.Config, error) {
	content, err := textfile.ReadBytes(file)
	if err != nil {
		return nil, err
	}
	config, err := safeyaml.DecodeWith(content, clientcmd.Load) //nolint:forbidigo // safeyaml measures the content
	if err != nil {
		return nil, fmt.Errorf("error loading config file %q: %w", file, err)
	}

	// Relative paths start at the file that defines them.
	for _, cluster := range config.Clusters {
		cluster.LocationOfOrigin = file
	}
	for _, user := range config.AuthInfos {
		user.LocationOfOrigin = file
	}
	for _, context := range config.Contexts {
		context.LocationOfOrigin = file
	}
	return config, nil
}
