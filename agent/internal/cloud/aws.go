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
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// awsIdentity is the comparable cache key for an AWS identity.
type awsIdentity struct {
	region, profile, role, sessionName, externalID string
	forwardSessionName                             bool
	envDigest                                      [sha256.Size]byte
}

func newAWSIdentity(a AWS) awsIdentity {
	return awsIdentity{a.Region, a.Profile, a.Role, a.SessionName, a.ExternalID, a.ForwardSessionName,
		a.Environment.Digest()}
}

// stsEndpoint is an AWS region and the URL of the Security Token Service (STS) in that region.
type stsEndpoint struct{ region, stsURL string }

// awsProvider is the cached credentials provider of an identity. The embedded provider caches and renews the
// credentials.
type awsProvider struct {
	aws.CredentialsProvider
	stsEndpoint
	createdAt, lastUsedAt time.Time
}

const (
	// credentialsExpiryWindow is how long before their expiry credentials are renewed. The credentials of an assumed
	// role last 15 minutes, and an EKS token expires no later than the credentials that signed it.
	credentialsExpiryWindow = time.Minute
	// instanceRenewalInterval is the time between attempts to renew the overdue credentials of an EC2 instance.
	instanceRenewalInterval = time.Minute
	// staticCredentialsTTL is how long credentials without an expiry are cached.
	staticCredentialsTTL = time.Minute
	// providerIdleTimeout is how long an unused provider stays cached, for example after its kubeconfig has changed.
	providerIdleTimeout = time.Hour
	// imdsTimeout limits the region lookup in the instance metadata service, which does not respond outside AWS.
	imdsTimeout = 2 * time.Second
	// fallbackRegion is used if no region is configured, as in aws-iam-authenticator (v0.7.17, pkg/token/token.go).
	fallbackRegion = "us-east-1"
)

// retrieve returns credentials whose expiry is the time to retrieve them again, which is normally
// credentialsExpiryWindow before the real one. The credentials of an EC2 instance stay usable after that time, because
// AWS extends them while the metadata service cannot renew them.
func (p *awsProvider) retrieve(ctx context.Context) (aws.Credentials, error) {
	keys, err := p.Retrieve(ctx)
	if err != nil || !keys.CanExpire {
		return keys, err
	}
	keys.Expires = keys.Expires.Add(-credentialsExpiryWindow)
	if keys.Expired() && keys.Source == ec2rolecreds.ProviderName {
		keys.Expires = time.Now().Add(instanceRenewalInterval)
	}
	return keys, nil
}

// canReuse reports whether the credentials of a cached provider are current. After a failed renewal, the SDK returns
// the old credentials without an error, even if they have expired.
func (p *awsProvider) canReuse(keys aws.Credentials) bool {
	if keys.CanExpire {
		return !keys.Expired()
	}
	return time.Since(p.createdAt) < staticCredentialsTTL
}

// awsCredentials returns an identity's credentials and STS endpoint. The exec plugins that the agent replaces reread
// their credential files on every run. To pick up changed files in the same way, awsCredentials caches static
// credentials only briefly and recreates a provider that fails.
func (c *Cloud) awsCredentials(ctx context.Context, identity AWS) (aws.Credentials, stsEndpoint, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	identity.Region = cmp.Or(identity.Region, c.LookupVariable(identity.Environment, "AWS_REGION",
		"AWS_DEFAULT_REGION"))
	id := newAWSIdentity(identity)
	if cached := c.cachedProvider(id); cached != nil {
		keys, err := cached.retrieve(ctx)
		if err == nil && cached.canReuse(keys) {
			return keys, cached.stsEndpoint, nil
		}
	}
	provider, err := c.newAWSProvider(ctx, identity)
	if err != nil {
		return aws.Credentials{}, stsEndpoint{}, fmt.Errorf("AWS: %w", err)
	}
	keys, err := provider.retrieve(ctx)
	if err != nil {
		return aws.Credentials{}, stsEndpoint{}, fmt.Errorf("AWS: cannot get credentials: %w", err)
	}
	c.cacheProvider(id, provider)
	return keys, provider.stsEndpoint, nil
}

// cachedProvider returns the cached provider for id, or nil.
func (c *Cloud) cachedProvider(id awsIdentity) *awsProvider {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awsProviders[id] != nil {
		c.awsProviders[id].lastUsedAt = time.Now()
	}
	return c.awsProviders[id]
}

// cacheProvider caches a provider and evicts idle providers.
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

// newAWSProvider creates the credentials provider for an identity.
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
	if provider.stsEndpoint, err = resolveSTSEndpoint(ctx, client.Options()); err != nil {
		return nil, err
	}
	if identity.Role == "" {
		return provider, nil
	}
	if identity.ForwardSessionName {
		caller, err := client.GetCallerIdentity(ctx, nil)
		if err != nil {
			return nil, err
		}
		// UserId is ID:SESSION for an assumed role, and only the ID for a user.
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
	provider.CredentialsProvider = aws.NewCredentialsCache(role)
	return provider, nil
}

func instanceRegion(ctx context.Context, awsConfig aws.Config) string {
	ctx, cancel := context.WithTimeout(ctx, imdsTimeout)
	defer cancel()
	if found, err := imds.NewFromConfig(awsConfig).GetRegion(ctx, nil); err == nil && found.Region != "" {
		return found.Region
	}
	return fallbackRegion
}

// loadAWSConfig loads the SDK configuration for an identity. The SDK reads only the process environment, so variables
// from the kubeconfig's exec.env are passed as SDK options. Credentials in the kubeconfig take precedence over the
// credentials of the agent process.
func (c *Cloud) loadAWSConfig(ctx context.Context, identity AWS) (aws.Config, error) {
	e := identity.Environment
	options := []func(*config.LoadOptions) error{config.WithRegion(identity.Region)}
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
			}))
		return awsConfig, nil
	case e.Has("AWS_PROFILE", "AWS_DEFAULT_PROFILE"):
		options = append(options, config.WithSharedConfigProfile(c.LookupVariable(e, "AWS_PROFILE",
			"AWS_DEFAULT_PROFILE")))
	}
	return config.LoadDefaultConfig(ctx, options...)
}

// staticCredentials returns a provider for the access key that a kubeconfig sets in exec.env. Variables that exec.env
// omits are read from the process environment. The process environment is ignored if it has a different access key ID,
// so that two keys are never mixed.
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

// awsLoadOptions returns the SDK options for the files, proxies and endpoints in a kubeconfig's environment.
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
			config.WithUseFIPSEndpoint(chooseByBoolString(v, aws.FIPSEndpointStateEnabled,
				aws.FIPSEndpointStateDisabled)))
	}
	if v := e["AWS_USE_DUALSTACK_ENDPOINT"]; v != "" {
		options = append(options, config.WithUseDualStackEndpoint(chooseByBoolString(v,
			aws.DualStackEndpointStateEnabled, aws.DualStackEndpointStateDisabled)))
	}
	if v := e["AWS_EC2_METADATA_DISABLED"]; v != "" {
		options = append(options,
			config.WithEC2IMDSClientEnableState(chooseByBoolString(v, imds.ClientDisabled, imds.ClientEnabled)))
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

// chooseByBoolString returns yes if value is the string "true". For any other value, it returns no. Like the AWS SDK,
// it ignores case.
func chooseByBoolString[T any](value string, yes, no T) T {
	if strings.EqualFold(value, "true") {
		return yes
	}
	return no
}

// resolveSTSEndpoint returns the public STS endpoint, whose domain depends on the partition (amazonaws.com.cn,
// amazonaws.eu, …). It ignores endpoint overrides, because EKS accepts only tokens that contain an AWS URL. Overrides
// still apply to the requests that the agent itself sends.
func resolveSTSEndpoint(ctx context.Context, o sts.Options) (stsEndpoint, error) {
	fips := o.EndpointOptions.UseFIPSEndpoint == aws.FIPSEndpointStateEnabled
	dual := o.EndpointOptions.UseDualStackEndpoint == aws.DualStackEndpointStateEnabled
	found, err := sts.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, sts.EndpointParameters{
		Region: &o.Region, UseFIPS: &fips, UseDualStack: &dual, UseGlobalEndpoint: aws.Bool(false)})
	if err != nil {
		return stsEndpoint{}, fmt.Errorf("region %q: %w", o.Region, err)
	}
	return stsEndpoint{region: o.Region, stsURL: strings.TrimSuffix(found.URI.String(), "/")}, nil
}
