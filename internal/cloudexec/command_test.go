package cloudexec

import (
	"strings"
	"testing"
)

// These tests only parse commands. They fetch no tokens.

const secretValue = "not-to-be-shown"

// minimalArgs are the arguments that each program needs to print a token.
var minimalArgs = map[string][]string{
	"aws":                    {"eks", "get-token", "--cluster-name", "prod"},
	"aws-iam-authenticator":  {"token", "-i", "prod"},
	"gke-gcloud-auth-plugin": {},
	"kubelogin": {"get-token", "--server-id", "id", "--login", "spn", "--tenant-id", "t", "--client-id",
		"c", "--client-secret", "s"},
}

// emptyEnv is an EnvLookup without variables.
func emptyEnv(string) string { return "" }

func parseCommand(name string, arguments []string, environment Environment, untrusted bool) error {
	c := Command{Name: name, Arguments: arguments, Environment: environment}
	if untrusted {
		c.UntrustedSource = SecretStoreSource
	}
	_, err := c.Parse(emptyEnv)
	return err
}

// The table lists every flag of `kubelogin get-token --help` (v0.2.22), `aws-iam-authenticator token --help` (v0.7.17),
// `gke-gcloud-auth-plugin --help` (v0.0.0-20250326051131) and `aws eks get-token`, including the global flags of the
// AWS CLI.
func TestParse_AcceptsOrRejectsEveryFlagByName(t *testing.T) {
	for name, flags := range map[string]struct{ supported, rejected string }{
		"kubelogin": {`--authority-host=https://x/ --azure-pipelines-service-connection-id=x --cache-dir=x
			--client-certificate=x --client-certificate-password=x --client-id=x --client-secret=x
			--disable-environment-override --disable-instance-discovery --environment=AzurePublicCloud
			--federated-token-file=x --identity-resource-id=x --legacy --login=spn --login-hint=x --password=x
			--redirect-url=x --server-id=x --subscription=x --tenant-id=x --timeout=30s --token-cache-dir=x
			--use-azurerm-env-vars --username=x -e=AzureCloud -lspn -s=x -t=x -v=5 --v=5 --logtostderr
			--pop-enabled=false`, `--pop-enabled --pop-claims=x`},
		"aws-iam-authenticator": {`--cache --external-id=x --forward-session-name --region=x --role=x --session-name=x 
			--cluster-id=x --feature-gates=x --log-format=json --log-verbosity=info -e=x -r=x -s=x -i=x -l=json -v=info`,
			`--token-only --config=x -c=x`},
		"gke-gcloud-auth-plugin": {`--impersonate_service_account=x --project=x --location=x --cluster=x
			--use_application_default_credentials --logtostderr --v=5 -v=5`,
			`--account=x --use_edge_cloud --version=true --log_file=x`},
		"aws": {`--cluster-name=x --cluster-id=x --role-arn=x --role=x --external-id=x --region=x --profile=x
			--output=json --ca-bundle=x --color=off --cli-read-timeout=1 --cli-connect-timeout=1
			--cli-binary-format=x --no-cli-pager --no-cli-auto-prompt --no-paginate`,
			`--endpoint-url=x --no-verify-ssl --no-sign-request --query=x --debug --version --cli-auto-prompt`},
	} {
		for flag := range strings.FieldsSeq(flags.supported) {
			if err := parseCommand(name, append(minimalArgs[name][:len(minimalArgs[name]):len(minimalArgs[name])],
				flag), nil,
				false); err != nil {
				t.Errorf("%s %s: %v", name, flag, err)
			}
		}
		for flag := range strings.FieldsSeq(flags.rejected) {
			flag, _, hasValue := strings.Cut(flag, "=")
			argument := flag
			if hasValue {
				argument += "=" + secretValue
			}
			err := parseCommand(name, append(minimalArgs[name][:len(minimalArgs[name]):len(minimalArgs[name])],
				argument), nil, false)
			if err == nil || !strings.Contains(err.Error(), "argument "+flag+" ") ||
				strings.Contains(err.Error(), secretValue) {
				t.Errorf("%s %s: %v", name, flag, err)
			}
		}
	}
}

func TestParse_RejectsUnsupportedVariablesByName(t *testing.T) {
	for name, variables := range map[string]string{
		"aws": "AWS_CONTAINER_CREDENTIALS_FULL_URI AWS_CONTAINER_AUTHORIZATION_TOKEN " +
			"AWS_ENDPOINT_URL_STS AWS_EC2_METADATA_SERVICE_ENDPOINT",
		"aws-iam-authenticator": "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI AWS_ENDPOINT_URL SSL_CERT_DIR",
		"gke-gcloud-auth-plugin": "CLOUDSDK_CONFIG CLOUDSDK_CORE_ACCOUNT CLOUDSDK_ACTIVE_CONFIG_NAME " +
			"CLOUDSDK_AUTH_LOGIN_CONFIG_FILE GCE_METADATA_HOST",
		"kubelogin": "MSI_ENDPOINT IMDS_ENDPOINT ACTIONS_ID_TOKEN_REQUEST_TOKEN",
	} {
		for variable := range strings.FieldsSeq(variables) {
			err := parseCommand(name, minimalArgs[name], Environment{variable: secretValue}, false)
			if err == nil || !strings.Contains(err.Error(), "variable "+variable+" in exec.env") ||
				strings.Contains(err.Error(), secretValue) {
				t.Errorf("%s with %s: %v", name, variable, err)
			}
		}
		// eksctl writes the first variable. None of these variables affects the token.
		for _, variable := range []string{"AWS_STS_REGIONAL_ENDPOINTS", "PATH", "AWS_VAULT",
			"USE_GKE_GCLOUD_AUTH_PLUGIN"} {
			if err := parseCommand(name, minimalArgs[name], Environment{variable: "x"}, false); err != nil {
				t.Errorf("%s with %s: %v", name, variable, err)
			}
		}
	}
}

// Otherwise, anyone who can write the secret could have the agent's files sent to their own URL as credentials.
func TestParse_RejectsFilesAndURLsFromSecretStore(t *testing.T) {
	for _, c := range []struct{ name, variable, flag string }{
		{"kubelogin", "AZURE_FEDERATED_TOKEN_FILE", "--federated-token-file"},
		{"kubelogin", "AZURE_AUTHORITY_HOST", "--authority-host"},
		{"kubelogin", "AZURE_CLIENT_CERTIFICATE_PATH", "--client-certificate"},
		{"aws", "AWS_WEB_IDENTITY_TOKEN_FILE", "--ca-bundle"},
		{"aws", "AWS_CONFIG_FILE", ""},
		{"gke-gcloud-auth-plugin", "GOOGLE_APPLICATION_CREDENTIALS", ""},
	} {
		environment, arguments := Environment{c.variable: "/etc/shadow"}, minimalArgs[c.name]
		if err := parseCommand(c.name, arguments, environment, false); err != nil {
			t.Errorf("%s in a file: %v", c.variable, err)
		}
		if err := parseCommand(c.name, arguments, environment, true); err == nil ||
			!strings.Contains(err.Error(), c.variable) {
			t.Errorf("%s: %v", c.variable, err)
		}
		if c.flag == "" {
			continue
		}
		err := parseCommand(c.name, append(arguments[:len(arguments):len(arguments)], c.flag+"=https://x"), nil, true)
		if err == nil || !strings.Contains(err.Error(), c.flag) {
			t.Errorf("%s: %v", c.flag, err)
		}
	}
}

func TestParse_DoesNotQuoteInvalidArguments(t *testing.T) {
	for _, arguments := range [][]string{
		{"get-token", "-x" + secretValue}, {"get-token", "--legacy=" + secretValue}, {"get-token", "---" + secretValue},
		{"get-token", secretValue}, {secretValue},
		{"get-token", "--server-id", "x", "--login", "spn", "--client-secrte", secretValue},
		{"get-token", "--server-id"},
	} {
		if err := parseCommand("kubelogin", arguments, nil, false); err == nil ||
			strings.Contains(err.Error(), secretValue) {
			t.Errorf("%q: %v", arguments, err)
		}
	}
}

// The region is part of the host name that receives the agent's credentials.
func TestParse_RejectsRegionThatChangesHost(t *testing.T) {
	for _, region := range []string{"x.example.com/", "eu-west-1.example.com#", "a@example.com:443/"} {
		for _, name := range []string{"aws", "aws-iam-authenticator"} {
			arguments := minimalArgs[name]
			for what, err := range map[string]error{
				"--region": parseCommand(name, append(arguments[:len(arguments):len(arguments)], "--region="+region), nil,
					false),
				"AWS_REGION":         parseCommand(name, arguments, Environment{"AWS_REGION": region}, false),
				"AWS_DEFAULT_REGION": parseCommand(name, arguments, Environment{"AWS_DEFAULT_REGION": region}, false),
			} {
				if err == nil || !strings.Contains(err.Error(), what) || strings.Contains(err.Error(), region) {
					t.Errorf("%s with %s %s: %v", name, what, region, err)
				}
			}
		}
	}
}
