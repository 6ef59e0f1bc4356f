package cloud

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// awsIdentity is all that makes an AWS another one.
type awsIdentity struct {
	region, profile, role, session, externalID string
	forwardSession                             bool
	envDigest                                  [sha256.Size]byte
}

func newAWSIdentity(a AWS) awsIdentity {
	return awsIdentity{a.Region, a.Profile, a.Role, a.SessionName, a.ExternalID, a.ForwardSession,
		a.Environment.Digest()}
}

// awsPlace is where an identity's requests go: its region, and the address of STS there.
type awsEndpoint struct{ region, stsURL string }

// awsKeys is an identity that is in use. Its provider caches keys and renews them.
type awsProvider struct {
	aws.CredentialsProvider
	awsEndpoint
	createdAt, lastUsedAt time.Time
}

const (
	// keysLeft is how long keys are still good that are used. Tokens live no longer than they: a role's, 15 minutes.
	credentialsGracePeriod = time.Minute
	// keysReread is after how long keys that do not expire are read again.
	staticCredentialsTTL = time.Minute
	// keysUnused is after how long an identity is forgotten that nobody asks for: its kubeconfig has other keys by now.
	providerIdleTimeout = time.Hour
	// machineLimit bounds the question in which region the machine is; elsewhere than at AWS nobody answers.
	imdsTimeout = 2 * time.Second
	// lastRegion is that of aws-iam-authenticator (v0.7.17, pkg/token/token.go) where nothing names one.
	fallbackRegion = "us-east-1"
)

// credentials returns the identity's keys, and where they are used. Programs read their files each time they run, so
// keys that do not expire are not kept for long, and those that fail are looked for anew.
func (c *Cloud) awsCredentials(ctx context.Context, identity AWS) (aws.Credentials, awsEndpoint, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	identity.Region = cmp.Or(identity.Region, c.LookupVariable(identity.Environment, "AWS_REGION",
		"AWS_DEFAULT_REGION"))
	id := newAWSIdentity(identity)
	if cached := c.cachedProvider(id); cached != nil {
		keys, err := cached.Retrieve(ctx)
		if err == nil && (keys.CanExpire || time.Since(cached.createdAt) < staticCredentialsTTL) {
			return keys, cached.awsEndpoint, nil
		}
	}
	provider, err := c.newAWSProvider(ctx, identity)
	if err != nil {
		return aws.Credentials{}, awsEndpoint{}, fmt.Errorf("AWS: %w", err)
	}
	keys, err := provider.Retrieve(ctx)
	if err != nil {
		return aws.Credentials{}, awsEndpoint{}, fmt.Errorf("AWS: cannot get credentials: %w", err)
	}
	c.cacheProvider(id, provider)
	return keys, provider.awsEndpoint, nil
}

// known returns the identity if it is in use.
func (c *Cloud) cachedProvider(id awsIdentity) *awsProvider {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awsProviders[id] != nil {
		c.awsProviders[id].lastUsedAt = time.Now()
	}
	return c.awsProviders[id]
}

// keep notes that an identity is in use, and forgets those that are not any more.
func (c *Cloud) cacheProvider(id awsIdentity, provider *awsProvider) {
	c.mu.Lock()
	defer c.mu.Unlock()
	provider.createdAt = time.Now()
	provider.lastUsedAt = provider.createdAt
	for other, keys := range c.awsProviders {
		if provider.lastUsedAt.Sub(keys.lastUsedAt) > providerIdleTimeout {
			delete(c.awsProviders, other)
		}
	}
	c.awsProviders[id] = provider
}

// newAWS finds out how an identity gets its keys.
func (c *Cloud) newAWSProvider(ctx context.Context, identity AWS) (*awsProvider, error) {
	awsConfig, err := c.loadAWSConfig(ctx, identity)
	if err != nil {
		return nil, err
	}
	if awsConfig.Region == "" {
		identity.Region = instanceRegion(ctx, awsConfig)
		if awsConfig, err = c.loadAWSConfig(ctx, identity); err != nil {
			return nil, err
		}
	}
	client := sts.NewFromConfig(awsConfig)
	provider := &awsProvider{CredentialsProvider: awsConfig.Credentials}
	if provider.awsEndpoint, err = resolveSTSEndpoint(ctx, client.Options()); err != nil {
		return nil, err
	}
	if identity.Role == "" {
		return provider, nil
	}
	if identity.ForwardSession {
		caller, err := client.GetCallerIdentity(ctx, nil)
		if err != nil {
			return nil, err
		}
		// ID:SESSION of an assumed role, the ID alone of a user.
		if _, session, ok := strings.Cut(aws.ToString(caller.UserId), ":"); ok {
			identity.SessionName = session
		}
	}
	role := stscreds.NewAssumeRoleProvider(client, identity.Role, func(o *stscreds.AssumeRoleOptions) {
		o.RoleSessionName = identity.SessionName
		if identity.ExternalID != "" {
			o.ExternalID = &identity.ExternalID
		}
	})
	provider.CredentialsProvider = aws.NewCredentialsCache(role, withExpiryWindow)
	return provider, nil
}

func withExpiryWindow(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = credentialsGracePeriod }

func instanceRegion(ctx context.Context, awsConfig aws.Config) string {
	ctx, cancel := context.WithTimeout(ctx, imdsTimeout)
	defer cancel()
	if found, err := imds.NewFromConfig(awsConfig).GetRegion(ctx, nil); err == nil && found.Region != "" {
		return found.Region
	}
	return fallbackRegion
}

// loadAWS has the SDK find an identity's configuration. The SDK reads the process's environment; what the
// kubeconfig's says instead is told to it here. Who is named there wins over whom the process's names.
func (c *Cloud) loadAWSConfig(ctx context.Context, identity AWS) (aws.Config, error) {
	e := identity.Environment
	options := []func(*config.LoadOptions) error{
		config.WithCredentialsCacheOptions(withExpiryWindow),
		config.WithRegion(identity.Region),
	}
	envOptions, err := c.awsLoadOptions(e)
	if err != nil {
		return aws.Config{}, err
	}
	options = append(options, envOptions...)

	tokenFile := c.LookupVariable(e, "AWS_WEB_IDENTITY_TOKEN_FILE")
	switch {
	case identity.Profile != "":
		options = append(options, config.WithSharedConfigProfile(identity.Profile))
	case e.Has("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY"):
		keys, err := c.staticCredentials(e)
		if err != nil {
			return aws.Config{}, err
		}
		options = append(options, config.WithCredentialsProvider(keys))
	case tokenFile != "" && e.Has("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN", "AWS_ROLE_SESSION_NAME"):
		awsConfig, err := config.LoadDefaultConfig(ctx,
			append(options, config.WithCredentialsProvider(aws.AnonymousCredentials{}))...)
		if err != nil {
			return aws.Config{}, err
		}
		role, session := c.LookupVariable(e, "AWS_ROLE_ARN"), c.LookupVariable(e, "AWS_ROLE_SESSION_NAME")
		awsConfig.Credentials = aws.NewCredentialsCache(stscreds.NewWebIdentityRoleProvider(
			sts.NewFromConfig(awsConfig), role,
			stscreds.IdentityTokenFile(tokenFile), func(o *stscreds.WebIdentityRoleOptions) {
				o.RoleSessionName = session
			}),
			withExpiryWindow)
		return awsConfig, nil
	case e.Has("AWS_PROFILE", "AWS_DEFAULT_PROFILE"):
		options = append(options, config.WithSharedConfigProfile(c.LookupVariable(e, "AWS_PROFILE",
			"AWS_DEFAULT_PROFILE")))
	}
	return config.LoadDefaultConfig(ctx, options...)
}

// ownKeys are those in a kubeconfig. What belongs to another key id in the process's environment is not mixed in.
func (c *Cloud) staticCredentials(e Environment) (aws.CredentialsProvider, error) {
	id := c.LookupVariable(e, "AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY")
	if other := c.LookupVariable(nil, "AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY"); other != "" && other != id {
		c = &Cloud{getenv: func(string) string { return "" }}
	}
	secret := c.LookupVariable(e, "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY")
	if id == "" || secret == "" {
		return nil, errors.New("exec.env in the kubeconfig must set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither")
	}
	return credentials.NewStaticCredentialsProvider(id, secret,
		c.LookupVariable(e, "AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN")), nil
}

// awsWay tells the SDK where a kubeconfig's environment has files, proxies and endpoints.
func (c *Cloud) awsLoadOptions(e Environment) ([]func(*config.LoadOptions) error, error) {
	var options []func(*config.LoadOptions) error
	file := func(variable, name string) []string {
		switch {
		case e[variable] != "":
			return []string{e[variable]}
		case e["HOME"] != "" && c.LookupVariable(e, variable) == "":
			return []string{filepath.Join(e["HOME"], ".aws", name)}
		}
		return nil
	}
	if files := file("AWS_CONFIG_FILE", "config"); files != nil {
		options = append(options, config.WithSharedConfigFiles(files))
	}
	if files := file("AWS_SHARED_CREDENTIALS_FILE", "credentials"); files != nil {
		options = append(options, config.WithSharedCredentialsFiles(files))
	}
	if v := e["AWS_USE_FIPS_ENDPOINT"]; v != "" {
		options = append(options,
			config.WithUseFIPSEndpoint(selectByFlag(v, aws.FIPSEndpointStateEnabled, aws.FIPSEndpointStateDisabled)))
	}
	if v := e["AWS_USE_DUALSTACK_ENDPOINT"]; v != "" {
		options = append(options, config.WithUseDualStackEndpoint(selectByFlag(v, aws.DualStackEndpointStateEnabled,
			aws.DualStackEndpointStateDisabled)))
	}
	if v := e["AWS_EC2_METADATA_DISABLED"]; v != "" {
		options = append(options,
			config.WithEC2IMDSClientEnableState(selectByFlag(v, imds.ClientDisabled, imds.ClientEnabled)))
	}
	configureTransport, err := c.transportOption(e)
	if err != nil {
		return nil, err
	}
	if configureTransport != nil {
		options = append(options,
			config.WithHTTPClient(awshttp.NewBuildableClient().WithTransportOptions(configureTransport)))
	}
	return options, nil
}

// either reads a switch as the SDK does.
func selectByFlag[T any](value string, yes, no T) T {
	if strings.EqualFold(value, "true") {
		return yes
	}
	return no
}

// placeOf asks the SDK where STS is: partitions have names of their own (amazonaws.com.cn, amazonaws.eu, …). Where a
// variable moves STS to, the agent's own requests go, but no token's: EKS believes AWS's addresses alone.
func resolveSTSEndpoint(ctx context.Context, o sts.Options) (awsEndpoint, error) {
	fips := o.EndpointOptions.UseFIPSEndpoint == aws.FIPSEndpointStateEnabled
	dual := o.EndpointOptions.UseDualStackEndpoint == aws.DualStackEndpointStateEnabled
	found, err := sts.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, sts.EndpointParameters{
		Region: &o.Region, UseFIPS: &fips, UseDualStack: &dual, UseGlobalEndpoint: aws.Bool(false)})
	if err != nil {
		return awsEndpoint{}, fmt.Errorf("region %q: %w", o.Region, err)
	}
	return awsEndpoint{region: o.Region, stsURL: strings.TrimSuffix(found.URI.String(), "/")}, nil
}
