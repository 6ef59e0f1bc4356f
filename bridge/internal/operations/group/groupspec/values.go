package groupspec

// Values maps the name of each value to a string, an int64 or a bool. Other types are not allowed, so that a value
// cannot change the structure of a manifest.
type Values map[string]any

// Override sets values for the members that match both its account patterns and its label patterns. An empty list of
// either matches every member, but an override must have at least one pattern.
type Override struct {
	Accounts []string          `json:"accounts,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
	Values   Values            `json:"values"`
}
