package cloudexec

// googleVariables are those of gke-gcloud-auth-plugin (k8s.io/cloud-provider-gcp v0.0.0-20250326051131), of gcloud,
// which it starts, and of Google's library.
var googleVariables = map[string]valueKind{
	"GOOGLE_APPLICATION_CREDENTIALS": fileValue, "CLOUDSDK_AUTH_CREDENTIAL_FILE_OVERRIDE": fileValue,
	"CLOUDSDK_AUTH_ACCESS_TOKEN": plainValue, "CLOUDSDK_AUTH_ACCESS_TOKEN_FILE": fileValue,
	"CLOUDSDK_AUTH_IMPERSONATE_SERVICE_ACCOUNT": plainValue, "CLOUDSDK_API_ENDPOINT_OVERRIDES_IAMCREDENTIALS": urlValue,
}

// googleRefused choose an account of gcloud's own, whose files only gcloud reads, or another way to Google.
var googleUnsupportedPrefixes = []string{"CLOUDSDK_CONFIG", "CLOUDSDK_ACTIVE_CONFIG_NAME", "CLOUDSDK_CORE_ACCOUNT",
	"CLOUDSDK_AUTH_",
	"CLOUDSDK_API_ENDPOINT_OVERRIDES_", "CLOUDSDK_PROXY_", "CLOUDSDK_CORE_CUSTOM_CA_CERTS_FILE",
	"CLOUDSDK_CORE_UNIVERSE_DOMAIN",
	"GCE_METADATA_", "SSL_CERT_DIR"}

// gke reads `gke-gcloud-auth-plugin`. Accounts of gcloud's (--account) and clusters of Distributed Cloud are refused.
func parseGKEPlugin(c Command, _ EnvLookup) (Request, error) {
	a := newFlagSet()
	useADC := a.Bool("use_application_default_credentials", false, "")
	impersonate := a.stringFlag("impersonate_service_account", "", plainValue)
	a.ignoreStrings("project", "location", "cluster", "stderrthreshold", "vmodule", "log_backtrace_at")
	a.StringP("v", "v", "", "")
	a.ignoreBools("logtostderr", "alsologtostderr", "skip_headers", "skip_log_headers", "one_output", "add_dir_header")
	a.falseOnlyFlag("use_edge_cloud")
	if err := a.parseCommand(c); err != nil {
		return Request{}, err
	}
	g := GKE{UseDefaultCredentials: *useADC, Environment: c.Environment}
	if !*useADC {
		g.Impersonate = *impersonate // the plugin ignores it beside application default credentials
	}
	return Request{GKE: &g}, nil
}
