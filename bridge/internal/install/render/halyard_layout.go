package render

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/halfiles"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/halyard"
	"github.com/fairlead/fairlead/operator"
)

// removeOtherLayout removes the plugin settings and the volumes that an earlier run generated for standalone bridges
// if the output has sidecars, and the reverse. Halyard's files are merged, so they would otherwise have both.
func (r halyardRenderer) removeOtherLayout(files FileSet, directory string) error {
	embedded, name := halyard.Files, "clouddriver-local.yml"
	if !r.Standalone {
		embedded, name = operator.Files, "kustomize-bridges/files/clouddriver.yml"
		for path, file := range files {
			if strings.HasPrefix(path, directory+"/service-settings/") {
				yamledit.RemoveItems(yamledit.Get(file.root(), "kubernetes"), "volumes", PluginCertSecret, "fairlead")
			}
		}
	}
	source := FileSet{}
	if err := r.addEmbeddedFiles(source, name, embedded, name); err != nil {
		return err
	}
	obsolete := slices.DeleteFunc(halfiles.Settings(source[name].documents...),
		func(s halfiles.Setting) bool { return !strings.Contains(s.Name, ".Fairlead.Bridge.config.") })
	for _, document := range files[directory+"/profiles/clouddriver-local.yml"].documents {
		yamledit.Prune(yamledit.Root(document), "", func(name string, n *yaml.Node) bool {
			return slices.ContainsFunc(obsolete,
				func(s halfiles.Setting) bool { return s.HasName(name) && s.Node.Value == n.Value })
		})
	}
	return nil
}
