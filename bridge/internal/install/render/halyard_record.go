package render

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/halfiles"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

// commentLinePattern finds the comments of a file without settings, which a YAML parser discards.
var commentLinePattern = regexp.MustCompile(`#[^\r\n]*`)

// recordChanges adds the record from which an uninstall reverts the user's files.
func (r halyardRenderer) recordChanges(files FileSet) error {
	hal := r.Base.Halyard
	record, err := halfiles.Load(hal)
	if err != nil {
		return err
	}
	r.warnAboutAliases("config", hal.Document)
	directory := HalyardDir + "/" + hal.DeploymentName + "/"
	for _, name := range spinnaker.EditedHalyardFiles() {
		merged := files[directory+name]
		if merged == nil {
			continue
		}
		original, err := yamledit.ParseUserFile(name, hal.Files[name])
		if err != nil {
			return err
		}
		if comments := commentLinePattern.FindAllString(string(hal.Files[name]), -1); len(original) == 0 {
			merged.documents[0].HeadComment = strings.Join(comments, "\n")
			merged.IsSensitive = merged.IsSensitive || len(comments) > 0
		}
		r.warnAboutAliases(name, original...)
		replaced := slices.DeleteFunc(record.Update(name, original, merged.documents), isMergedSetting)
		if len(replaced) > 0 {
			r.Warn("The output replaces your value of %s in %s.", strings.Join(replaced, ", "), name)
		}
	}
	content, err := record.Encode()
	files[directory+spinnaker.HalyardRecordFile] = &File{RawContent: content}
	return err
}

// isMergedSetting reports whether the output's value of a setting includes the user's.
func isMergedSetting(name string) bool {
	return strings.HasSuffix(name, detect.IstioInboundAnnotation) ||
		strings.HasSuffix(name, detect.IstioOutboundAnnotation)
}

// warnAboutAliases warns that a file loses its aliases, through which an edit could otherwise reach other settings.
func (r halyardRenderer) warnAboutAliases(name string, documents ...*yaml.Node) {
	var hasAlias bool
	for _, document := range documents {
		yamledit.Walk(document, func(n *yaml.Node) { hasAlias = hasAlias || n.Kind == yaml.AliasNode })
	}
	if hasAlias {
		r.Warn("The output expands the YAML aliases in %s. When you change such a value, change every copy.", name)
	}
}
