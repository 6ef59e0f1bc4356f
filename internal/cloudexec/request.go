package cloudexec

// Request is what a command asks its provider for. One of its members is set.
type Request struct {
	EKS *EKS
	GKE *GKE
	AKS *AKS
}

// EKS is a cluster at AWS, and who asks for its tokens.
type EKS struct {
	Cluster string
	AWS
}

// AWS is an identity at AWS, as kubeconfigs name it. What is empty is as the environment says.
type AWS struct {
	// Region may be empty: then it is the environment's, the profile's, the machine's, or us-east-1.
	Region string
	// Profile of the shared configuration; it wins over keys in the environment.
	Profile string
	// Role is assumed, with the others here.
	Role, SessionName, ExternalID string
	// ForwardSession names the role's session as the one that assumes it is named.
	ForwardSession bool
	// Environment of the command that would get the tokens.
	Environment Environment
}

// GKE says whose tokens GKE clusters get. All GKE clusters take them.
type GKE struct {
	// Impersonate is the service account that the tokens are of, after those that stand between, with commas, as for
	// gcloud.
	Impersonate string
	// Default: the plugin was told to use application default credentials. It reads none of gcloud's variables then.
	UseDefaultCredentials bool
	// Environment of the command that would get the tokens.
	Environment Environment
}

// Own tells whether the kubeconfig brings the whole identity itself. Whoever asks for the tokens has to leave out what
// the process says of identities: it could win.
func (r Request) IsSelfContained() bool {
	switch {
	case r.EKS != nil:
		e := r.EKS.Environment
		return r.EKS.Profile == "" && !e.Has("AWS_PROFILE", "AWS_DEFAULT_PROFILE") &&
			e.Has("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY") && e.Has("AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY")
	case r.GKE != nil:
		return !r.GKE.UseDefaultCredentials && r.GKE.Environment.Has("CLOUDSDK_AUTH_ACCESS_TOKEN")
	case r.AKS != nil:
		a, err := r.AKS.Resolve(nil)
		return err == nil && a.Login == LoginServicePrincipal && a.TenantID != "" && a.ClientID != "" && a.Secret != ""
	}
	return false
}
