package capacity

import (
	"encoding/json"
	"slices"
)

// Report is what a bridge publishes with its heartbeat.
type Report struct {
	// Bridge is the name of the bridge.
	Bridge string `json:"-"`
	// IsUnknown is true until the bridge has published a report.
	IsUnknown bool `json:"-"`
	// Version reveals the report of an earlier process with the same name.
	Version  string `json:"version"`
	Limits   Limits `json:"limits"`
	Open     Load   `json:"open"`
	Reserved Load   `json:"reserved,omitzero"`
	// Rejected is the load of an agent that is waiting because no bridge has room.
	Rejected Load `json:"rejected,omitzero"`
}

// Encode returns the report of a bridge with the given version as JSON.
func (r Report) Encode(version string) string {
	r.Version = version
	data, _ := json.Marshal(r) // Numbers and strings always encode.
	return string(data)
}

// ParseReport decodes the report of a bridge with the given version. Without a valid report, the capacity is unknown.
func ParseReport(bridge, version, text string) Report {
	r := Report{Bridge: bridge}
	if json.Unmarshal([]byte(text), &r) != nil || r.Version != version {
		return Report{Bridge: bridge, IsUnknown: true}
	}
	return r
}

// Room returns how many more agents the bridge accepts, if they are as large as its average agent.
func (r Report) Room() int { return r.Limits.room(r.Open.Add(r.Reserved), r.Open.average()) }

// SessionLimit returns how many agents of its average size the bridge holds, or 0 if it has no limit.
func (r Report) SessionLimit() int {
	room := r.Limits.room(r.Open, r.Open.average())
	if room == Unlimited {
		return 0
	}
	return r.Open.Sessions + room
}

// Serving returns the bridges that have agents. The others may be out of the agents' reach, like the sidecar of a
// Clouddriver that the agents' Service does not select, so their room does not count.
func Serving(bridges []Report) []Report {
	return slices.DeleteFunc(slices.Clone(bridges), Report.isEmpty)
}

func (r Report) isEmpty() bool { return r.Open.Sessions+r.Reserved.Sessions == 0 }

// FindEmpty returns the name of a bridge without agents, or "". Such a bridge is either new or out of their reach.
func FindEmpty(bridges []Report) string {
	if i := slices.IndexFunc(bridges, Report.isEmpty); i >= 0 {
		return bridges[i].Bridge
	}
	return ""
}

// HasRoom reports whether any serving bridge accepts an agent.
func HasRoom(bridges []Report, agent Load) bool {
	return slices.ContainsFunc(Serving(bridges), func(r Report) bool {
		return r.Limits.fits(r.Open.Add(r.Reserved).Add(agent))
	})
}
