package render

import (
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

// keepLargerHeaderLimits prevents the generated profile from lowering the user's HTTP header limits. If the user's
// spinnaker-local.yml has a larger limit, that limit is copied to the generated profile. This is needed only for
// Halyard and the Spinnaker operators, because spinnaker-kustomize gives the user's profiles precedence.
func (c *customizer) keepLargerHeaderLimits(profile *yaml.Node) {
	if c.Base.Halyard == nil {
		return
	}
	userSettings := map[string]spinnaker.SpringProperty{}
	if spinnaker.LoadProfile(userSettings, c.Base.Halyard.Profiles["spinnaker-local.yml"], []string{"local"}) != nil {
		return // The error is reported when Clouddriver's configuration is read or the profile is merged.
	}
	server := yamledit.Get(profile, "server")
	for key, limit := range yamledit.Entries(server) {
		own := userSettings[spinnaker.NormalizeKey("server."+key)].Text
		if parseDataSize(own) > parseDataSize(limit.Value) {
			limit.SetString(own)
		}
	}
}

var dataSizePattern = regexp.MustCompile(`^(\d{1,9}) ?(|B|KB|MB|GB)$`)

// parseDataSize returns the bytes in one of Spring's data sizes, such as 256KB, or 0 if the text is not a size.
func parseDataSize(text string) int64 {
	m := dataSizePattern.FindStringSubmatch(strings.ToUpper(text))
	if m == nil {
		return 0
	}
	size, _ := strconv.ParseInt(m[1], 10, 64)
	return size << map[string]int{"KB": 10, "MB": 20, "GB": 30}[m[2]]
}
