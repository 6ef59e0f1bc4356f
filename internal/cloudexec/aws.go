package cloudexec

import (
	"errors"
	"maps"
	"regexp"
)

// awsVariables are those of the AWS SDK (aws-sdk-go-v2/config v1.33.16, env_config.go) and of aws-iam-authenticator
// v0.7.17 (cmd/aws-iam-authenticator/token.go and root.go).
var awsVariables = map[string]kind{
	"AWS_ACCESS_KEY_ID": value, "AWS_ACCESS_KEY": value, "AWS_SECRET_ACCESS_KEY": value, "AWS_SECRET_KEY": value,
	"AWS_SESSION_TOKEN": value, "AWS_SECURITY_TOKEN": value,
	"AWS_REGION": value, "AWS_DEFAULT_REGION": value, "AWS_PROFILE": value, "AWS_DEFAULT_PROFILE": value,
	"AWS_ROLE_ARN": value, "AWS_ROLE_SESSION_NAME": value, "AWS_WEB_IDENTITY_TOKEN_FILE": file,
	"AWS_CONFIG_FILE": file, "AWS_SHARED_CREDENTIALS_FILE": file, "AWS_CA_BUNDLE": file, "REQUESTS_CA_BUNDLE": file,
	"AWS_USE_FIPS_ENDPOINT": value, "AWS_USE_DUALSTACK_ENDPOINT": value, "AWS_EC2_METADATA_DISABLED": value,
	"KUBERNETES_AWS_AUTHENTICATOR_CLUSTER_ID": value, "DEFAULT_ROLE": value,
}

var awsRefused = []string{"AWS_CONTAINER_", "AWS_ENDPOINT_URL", "AWS_EC2_METADATA_SERVICE_ENDPOINT",
	"AWS_LOGIN_CACHE_DIRECTORY",
	"AWS_CREDENTIAL_FILE", "SSL_CERT_DIR"}

// cliSession is how the AWS CLI names its session of a role (awscli/customizations/eks/get_token.py).
const cliSession = "EKSGetTokenAuth"

// awsCLI reads `aws eks get-token`.
func awsCLI(c Command, process Process) (Request, error) {
	a := newArguments()
	name, id := a.text("cluster-name", "", value), a.text("cluster-id", "", value)
	region, profile := a.text("region", "", value), a.text("profile", "", value)
	// `aws eks update-kubeconfig` writes --role, which the CLI takes for --role-arn.
	role, short, external := a.text("role-arn", "", value), a.text("role", "", value), a.text("external-id", "", value)
	authorities := a.text("ca-bundle", "", file)
	a.idle("output", "color", "cli-read-timeout", "cli-connect-timeout", "cli-binary-format")
	a.idleSwitches("no-cli-pager", "no-cli-auto-prompt", "no-paginate")
	if err := a.read(c, "eks", "get-token"); err != nil {
		return Request{}, err
	}
	if *authorities != "" {
		c.Environment = maps.Clone(c.Environment)
		if c.Environment == nil {
			c.Environment = Environment{}
		}
		c.Environment["AWS_CA_BUNDLE"] = *authorities
	}
	who := AWS{Region: *region, Profile: *profile, Role: *role + *short, ExternalID: *external,
		Environment: c.Environment}
	if who.Role != "" {
		who.SessionName = cliSession
	}
	if *name+*id == "" {
		return Request{}, unnamed("--cluster-name")
	}
	return eks(*name+*id, who)
}

// awsAuthenticator reads `aws-iam-authenticator token`.
func awsAuthenticator(c Command, process Process) (Request, error) {
	a := newArguments()
	cluster, region := a.text("cluster-id", "i", value), a.text("region", "", value)
	role, external, session := a.text("role", "r", value), a.text("external-id", "e", value),
		a.text("session-name", "s", value)
	forward := a.Bool("forward-session-name", false, "")
	a.idleSwitches("cache")
	a.idle("feature-gates")
	a.off("token-only") // that is not what a kubeconfig's program has to print
	a.StringP("log-format", "l", "", "")
	a.StringP("log-verbosity", "v", "", "")
	if err := a.read(c, "token"); err != nil {
		return Request{}, err
	}
	if *forward && *session != "" {
		return Request{}, errors.New("arguments --forward-session-name and --session-name are mutually exclusive")
	}
	if *cluster == "" {
		*cluster = c.Environment.Variable(process, "KUBERNETES_AWS_AUTHENTICATOR_CLUSTER_ID")
	}
	if *cluster == "" && process != nil {
		return Request{}, unnamed("--cluster-id")
	}
	if *role == "" {
		*role = c.Environment.Variable(process, "DEFAULT_ROLE")
	}
	return eks(*cluster, AWS{Region: *region, Role: *role, ExternalID: *external, SessionName: *session,
		ForwardSession: *forward, Environment: c.Environment})
}

func unnamed(argument string) error {
	return errors.New("no cluster specified; add the argument " + argument)
}

// regions are parts of the host names by which AWS is asked: one must not lead elsewhere.
var regions = regexp.MustCompile(`^(?i)[a-z0-9]+(-[a-z0-9]+)*$`)

func eks(cluster string, who AWS) (Request, error) {
	for _, given := range [][2]string{
		{"argument --region", who.Region},
		{"variable AWS_REGION in exec.env", who.Environment["AWS_REGION"]},
		{"variable AWS_DEFAULT_REGION in exec.env", who.Environment["AWS_DEFAULT_REGION"]},
	} {
		if given[1] != "" && !regions.MatchString(given[1]) {
			return Request{}, errors.New(given[0] + " is not a valid AWS region")
		}
	}
	return Request{EKS: &EKS{Cluster: cluster, AWS: who}}, nil
}
