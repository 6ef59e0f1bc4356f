// Package deck embeds Fairlead's plugin for Deck, Spinnaker's web UI.
//
// `make generate` bundles the TypeScript in src into index.js. The result is committed, so that a release needs neither
// Node.js nor a bundler.
package deck

import _ "embed"

// PluginID is the plugin's ID in Gate's configuration and in Deck's plugin manifest.
const PluginID = "Fairlead.Deck"

//go:embed index.js
var script string

// Script returns the plugin as one ES module, which contains its styles and uses Deck's React.
func Script() []byte { return []byte(script) }
