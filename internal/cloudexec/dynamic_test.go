package cloudexec

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/kubeconfig"
)

// given is a dynamic account's kubeconfig: a command line, and variables as NAME=VALUE.
func given(server, command string, variables ...string) *kubeconfig.Context {
	words := strings.Fields(command)
	exec := &kubeconfig.Exec{Command: words[0], Args: words[1:]}
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		exec.Env = append(exec.Env, kubeconfig.Variable{Name: name, Value: value})
	}
	return &kubeconfig.Context{Cluster: kubeconfig.Cluster{Server: server}, User: kubeconfig.User{Exec: exec}}
}

const (
	aws       = "aws --region eu-west-1 eks get-token --cluster-name prod --output json"
	iam       = "aws-iam-authenticator token -i prod"
	google    = "gke-gcloud-auth-plugin"
	azure     = "kubelogin get-token --server-id id --tenant-id t --client-id c --login "
	elsewhere = "https://api.example.com"
)

func TestAKubeconfigWithAWholeIdentityMayNameAnyServer(t *testing.T) {
	for _, c := range []*kubeconfig.Context{
		given(elsewhere, aws, "AWS_ACCESS_KEY_ID=k", "AWS_SECRET_ACCESS_KEY="+hidden),
		given(elsewhere, iam+" -r arn:aws:iam::1:role/r", "AWS_ACCESS_KEY_ID=k", "AWS_SECRET_ACCESS_KEY="+hidden),
		given(elsewhere, google, "CLOUDSDK_AUTH_ACCESS_TOKEN="+hidden),
		given(elsewhere, azure+"spn --client-secret "+hidden),
		given(elsewhere, azure+"spn", "AZURE_CLIENT_SECRET="+hidden, "AZURE_CLIENT_ID=c", "AZURE_TENANT_ID=t"),
		given(elsewhere, azure+"devicecode", "AAD_LOGIN_METHOD=spn", "AAD_SERVICE_PRINCIPAL_CLIENT_SECRET="+hidden),
	} {
		if terms, err := CheckDynamic(c); err != nil || !terms.SelfContained || terms.RequiresAllowlist {
			t.Errorf("%q %v: %+v %v", c.User.Exec.Args, c.User.Exec.Env, terms, err)
		}
	}
}

// Each of these would be completed by what the agent's own environment, files or machine say.
func TestWhereAPartOfTheIdentityIsTheAgentsOnlyTheCloudsOwnServersMayBeNamed(t *testing.T) {
	for _, c := range []struct {
		server, command string
		variables       []string
	}{
		{elsewhere, aws, nil},
		{elsewhere, aws, []string{"AWS_ACCESS_KEY_ID=k"}},
		{elsewhere, aws, []string{"AWS_ROLE_ARN=arn:aws:iam::1:role/r"}},
		{elsewhere, aws + " --role-arn arn:aws:iam::1:role/r", nil},
		{elsewhere, aws + " --profile of-the-agent",
			[]string{"AWS_ACCESS_KEY_ID=k", "AWS_SECRET_ACCESS_KEY=" + hidden}},
		{elsewhere, iam, []string{"AWS_PROFILE=of-the-agent", "AWS_ACCESS_KEY_ID=k",
			"AWS_SECRET_ACCESS_KEY=" + hidden}},
		{elsewhere, azure + "spn", nil},
		{elsewhere, azure + "msi --client-secret " + hidden, nil},
		{elsewhere, azure + "workloadidentity --client-secret " + hidden, nil},
		{elsewhere, azure + "spn --client-secret " + hidden, []string{"AAD_LOGIN_METHOD=msi"}},
		{elsewhere, "kubelogin get-token --server-id id --client-id c --login spn --client-secret " + hidden, nil},
		{"https://34.1.2.3", aws, nil},
		{"https://34.1.2.3", azure + "msi", nil},
		// Names that only look like those of API servers, and names of AWS that customers can have.
		{"https://eks.amazonaws.com.example.com", aws, nil},
		{"https://example.com/.eu-west-1.eks.amazonaws.com", aws, nil},
		{"https://example.com?a.eu-west-1.eks.amazonaws.com", aws, nil},
		{"https://example.com#a.eu-west-1.eks.amazonaws.com", aws, nil},
		{"https://a.eu-west-1.eks.amazonaws.com@example.com", aws, nil},
		{"https://xeks.amazonaws.com", aws, nil},
		{"https://f.lambda-url.eu-west-1.on.aws", aws, nil},
		{"https://a.execute-api.eu-west-1.api.aws", aws, nil},
		{"https://a.hcp.westeurope.azmk8s.io", aws, nil},
		{"https://a.eu-west-1.eks.amazonaws.com", azure + "msi", nil},
		{"https://azmk8s.io.example.com", azure + "msi", nil},
	} {
		terms, err := CheckDynamic(given(c.server, c.command, c.variables...))
		if err == nil || !strings.Contains(err.Error(), "the agent's cloud identity") ||
			!strings.Contains(err.Error(), UnsupportedHint) || strings.Contains(err.Error(), hidden) {
			t.Errorf("%s %s %v: %+v %v", c.server, c.command, c.variables, terms, err)
		}
	}
}

// Servers as the providers' documents and tools write them.
func TestTheAgentsOwnIdentityIsForTheCloudsOwnServers(t *testing.T) {
	for command, servers := range map[string][]string{
		aws: {"https://0123456789ABCDEF0123456789ABCDEF.gr7.us-east-1.eks.amazonaws.com",
			"https://0123456789ABCDEF0123456789ABCDEF.us-gov-west-1.eks.amazonaws.com:443",
			"https://0123456789ABCDEF0123456789ABCDEF.sk1.cn-north-1.eks.amazonaws.com.cn",
			"https://0123456789ABCDEF0123456789ABCDEF.sk1.eks-cluster.us-east-1.api.aws",
			"https://0123456789ABCDEF0123456789ABCDEF.sk1.eks-cluster.cn-north-1.api.amazonwebservices.com.cn"},
		azure + "msi": {"https://prod-dns-1a2b3c4d.hcp.westeurope.azmk8s.io:443",
			"https://prod-1a2b.a1b2.privatelink.westeurope.azmk8s.io:443",
			"https://prod.hcp.usgovvirginia.cx.aks.containerservice.azure.us", "https://prod.hcp.usgovarizona.azmk8s.us",
			"https://prod.hcp.chinaeast2.cx.prod.service.azk8s.cn"},
		google: {"https://gke-0123456789abcdef-123456789012.europe-west1.gke.goog"},
	} {
		for _, server := range servers {
			if terms, err := CheckDynamic(given(server, command)); err != nil || terms != (TokenPolicy{}) {
				t.Errorf("%s for %s: %+v %v", command, server, terms, err)
			}
		}
	}
	for _, server := range []string{"https://34.1.2.3", elsewhere, "https://gke.goog.example.com"} {
		if terms, err := CheckDynamic(given(server, google)); err != nil ||
			terms != (TokenPolicy{RequiresAllowlist: true}) {
			t.Errorf("GKE at %s: %+v %v", server, terms, err)
		}
	}
}

func TestTheAgentsOwnIdentityIsShownToNobodyWhoHasNotProvenToBeTheServer(t *testing.T) {
	for field, change := range map[string]func(*kubeconfig.Cluster){
		"insecure-skip-tls-verify": func(c *kubeconfig.Cluster) { c.Insecure = true },
		"proxy-url":                func(c *kubeconfig.Cluster) { c.ProxyURL = "http://proxy.example.com" },
		"tls-server-name":          func(c *kubeconfig.Cluster) { c.ServerName = "example.com" },
		"HTTPS":                    func(c *kubeconfig.Cluster) { c.Server = strings.Replace(c.Server, "https", "http", 1) },
	} {
		for server, command := range map[string]string{"https://a.eu-west-1.eks.amazonaws.com": aws,
			"https://a.azmk8s.io": azure + "msi", "https://34.1.2.3": google} {
			c := given(server, command)
			change(&c.Cluster)
			if _, err := CheckDynamic(c); err == nil || !strings.Contains(err.Error(), field) ||
				!strings.Contains(err.Error(), UnsupportedHint) {
				t.Errorf("%s with %s: %v", command, field, err)
			}
		}
	}
}

func TestADynamicAccountsKubeconfigNamesNoProgramsFilesOrAddresses(t *testing.T) {
	const server = "https://a.eu-west-1.eks.amazonaws.com"
	for want, c := range map[string]*kubeconfig.Context{
		"cannot run exec plugins": given(server, "/bin/"+hidden),
		"variable AWS_WEB_IDENTITY_TOKEN_FILE in exec.env: a dynamic account's kubeconfig cannot reference files": given(server,
			aws, "AWS_WEB_IDENTITY_TOKEN_FILE=/"+hidden),
		"argument --ca-bundle: a dynamic account's kubeconfig cannot reference files": given(server, aws+" --ca-bundle=/x"),
		"argument --authority-host":         given("https://a.azmk8s.io", azure+"spn --authority-host=https://"+hidden),
		"variable GCE_METADATA_HOST":        given(server, google, "GCE_METADATA_HOST="+hidden),
		"variable HTTPS_PROXY in exec.env":  given(server, aws, "HTTPS_PROXY=http://"+hidden),
		"variable https_proxy in exec.env":  given(server, aws, "https_proxy=http://"+hidden),
		"argument --debug is not":           given(server, aws+" --debug"),
		"these arguments are not":           given(server, "aws s3 ls"),
		"variable AWS_ENDPOINT_URL_STS in ": given(server, aws, "AWS_ENDPOINT_URL_STS=https://"+hidden),
	} {
		_, err := CheckDynamic(c)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), UnsupportedHint) ||
			strings.Contains(err.Error(), hidden) || strings.Contains(err.Error(), "execPlugins") {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
