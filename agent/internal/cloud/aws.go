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
	region, profile, role, session, external string
	forward                                  bool
	environment                              [sha256.Size]byte
}

func identityOf(a AWS) awsIdentity {
	return awsIdentity{a.Region, a.Profile, a.Role, a.SessionName, a.ExternalID, a.ForwardSession,
		a.Environment.Digest()}
}

// awsPlace is where an identity's requests go: its region, and the address of STS there.
type awsPlace struct{ region, sts string }

// awsKeys is an identity that is in use. Its provider caches keys and renews them.
type awsKeys struct {
	aws.CredentialsProvider
	awsPlace
	made, used time.Time
}

const (
	// keysLeft is how long keys are still good that are used. Tokens live no longer than they: a role's, 15 minutes.
	keysLeft = time.Minute
	// keysReread is after how long keys that do not expire are read again.
	keysReread = time.Minute
	// keysUnused is after how long an identity is forgotten that nobody asks for: its kubeconfig has other keys by now.
	keysUnused = time.Hour
	// machineLimit bounds the question in which region the machine is; elsewhere than at AWS nobody answers.
	machineLimit = 2 * time.Second
	// lastRegion is that of aws-iam-authenticator (v0.7.17, pkg/token/token.go) where nothing names one.
	lastRegion = "us-east-1"
)

// credentials returns the identity's keys, and where they are used. Programs read their files each time they run, so
// keys that do not expire are not kept for long, and those that fail are looked for anew.
func (c *Cloud) credentials(ctx context.Context, who AWS) (aws.Credentials, awsPlace, error) {
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	who.Region = cmp.Or(who.Region, c.Variable(who.Environment, "AWS_REGION", "AWS_DEFAULT_REGION"))
	id := identityOf(who)
	if known := c.known(id); known != nil {
		keys, err := known.Retrieve(ctx)
		if err == nil && (keys.CanExpire || time.Since(known.made) < keysReread) {
			return keys, known.awsPlace, nil
		}
	}
	made, err := c.newAWS(ctx, who)
	if err != nil {
		return aws.Credentials{}, awsPlace{}, fmt.Errorf("AWS: %w", err)
	}
	keys, err := made.Retrieve(ctx)
	if err != nil {
		return aws.Credentials{}, awsPlace{}, fmt.Errorf("AWS: cannot get credentials: %w", err)
	}
	c.keep(id, made)
	return keys, made.awsPlace, nil
}

// known returns the identity if it is in use.
func (c *Cloud) known(id awsIdentity) *awsKeys {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.aws[id] != nil {
		c.aws[id].used = time.Now()
	}
	return c.aws[id]
}

// keep notes that an identity is in use, and forgets those that are not any more.
func (c *Cloud) keep(id awsIdentity, made *awsKeys) {
	c.mu.Lock()
	defer c.mu.Unlock()
	made.made = time.Now()
	made.used = made.made
	for other, keys := range c.aws {
		if made.used.Sub(keys.used) > keysUnused {
			delete(c.aws, other)
		}
	}
	c.aws[id] = made
}

// newAWS finds out how an identity gets its keys.
func (c *Cloud) newAWS(ctx context.Context, who AWS) (*awsKeys, error) {
	loaded, err := c.loadAWS(ctx, who)
	if err != nil {
		return nil, err
	}
	if loaded.Region == "" {
		who.Region = machineRegion(ctx, loaded)
		if loaded, err = c.loadAWS(ctx, who); err != nil {
			return nil, err
		}
	}
	client := sts.NewFromConfig(loaded)
	made := &awsKeys{CredentialsProvider: loaded.Credentials}
	if made.awsPlace, err = placeOf(ctx, client.Options()); err != nil {
		return nil, err
	}
	if who.Role == "" {
		return made, nil
	}
	if who.ForwardSession {
		caller, err := client.GetCallerIdentity(ctx, nil)
		if err != nil {
			return nil, err
		}
		// ID:SESSION of an assumed role, the ID alone of a user.
		if _, session, ok := strings.Cut(aws.ToString(caller.UserId), ":"); ok {
			who.SessionName = session
		}
	}
	role := stscreds.NewAssumeRoleProvider(client, who.Role, func(o *stscreds.AssumeRoleOptions) {
		o.RoleSessionName = who.SessionName
		if who.ExternalID != "" {
			o.ExternalID = &who.ExternalID
		}
	})
	made.CredentialsProvider = aws.NewCredentialsCache(role, renewEarly)
	return made, nil
}

func renewEarly(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = keysLeft }

func machineRegion(ctx context.Context, loaded aws.Config) string {
	ctx, cancel := context.WithTimeout(ctx, machineLimit)
	defer cancel()
	if found, err := imds.NewFromConfig(loaded).GetRegion(ctx, nil); err == nil && found.Region != "" {
		return found.Region
	}
	return lastRegion
}

// loadAWS has the SDK find an identity's configuration. The SDK reads the process's environment; what the
// kubeconfig's says instead is told to it here. Who is named there wins over whom the process's names.
func (c *Cloud) loadAWS(ctx context.Context, who AWS) (aws.Config, error) {
	e := who.Environment
	options := []func(*config.LoadOptions) error{
		config.WithCredentialsCacheOptions(renewEarly),
		config.WithRegion(who.Region),
	}
	more, err := c.awsWay(e)
	if err != nil {
		return aws.Config{}, err
	}
	options = append(options, more...)

	tokenFile := c.Variable(e, "AWS_WEB_IDENTITY_TOKEN_FILE")
	switch {
	case who.Profile != "":
		options = append(options, config.WithSharedConfigProfile(who.Profile))
	case e.Has("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY"):
		keys, err := c.ownKeys(e)
		if err != nil {
			return aws.Config{}, err
		}
		options = append(options, config.WithCredentialsProvider(keys))
	case tokenFile != "" && e.Has("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN", "AWS_ROLE_SESSION_NAME"):
		loaded, err := config.LoadDefaultConfig(ctx,
			append(options, config.WithCredentialsProvider(aws.AnonymousCredentials{}))...)
		if err != nil {
			return aws.Config{}, err
		}
		role, session := c.Variable(e, "AWS_ROLE_ARN"), c.Variable(e, "AWS_ROLE_SESSION_NAME")
		loaded.Credentials = aws.NewCredentialsCache(stscreds.NewWebIdentityRoleProvider(sts.NewFromConfig(loaded),
			role,
			stscreds.IdentityTokenFile(tokenFile), func(o *stscreds.WebIdentityRoleOptions) {
				o.RoleSessionName = session
			}),
			renewEarly)
		return loaded, nil
	case e.Has("AWS_PROFILE", "AWS_DEFAULT_PROFILE"):
		options = append(options, config.WithSharedConfigProfile(c.Variable(e, "AWS_PROFILE", "AWS_DEFAULT_PROFILE")))
	}
	return config.LoadDefaultConfig(ctx, options...)
}

// ownKeys are those in a kubeconfig. What belongs to another key id in the process's environment is not mixed in.
func (c *Cloud) ownKeys(e Environment) (aws.CredentialsProvider, error) {
	id := c.Variable(e, "AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY")
	if other := c.Variable(nil, "AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY"); other != "" && other != id {
		c = &Cloud{getenv: func(string) string { return "" }}
	}
	secret := c.Variable(e, "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY")
	if id == "" || secret == "" {
		return nil, errors.New("exec.env in the kubeconfig must set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither")
	}
	return credentials.NewStaticCredentialsProvider(id, secret,
		c.Variable(e, "AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN")), nil
}

// awsWay tells the SDK where a kubeconfig's environment has files, proxies and endpoints.
func (c *Cloud) awsWay(e Environment) ([]func(*config.LoadOptions) error, error) {
	var options []func(*config.LoadOptions) error
	file := func(variable, name string) []string {
		switch {
		case e[variable] != "":
			return []string{e[variable]}
		case e["HOME"] != "" && c.Variable(e, variable) == "":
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
			config.WithUseFIPSEndpoint(either(v, aws.FIPSEndpointStateEnabled, aws.FIPSEndpointStateDisabled)))
	}
	if v := e["AWS_USE_DUALSTACK_ENDPOINT"]; v != "" {
		options = append(options, config.WithUseDualStackEndpoint(either(v, aws.DualStackEndpointStateEnabled,
			aws.DualStackEndpointStateDisabled)))
	}
	if v := e["AWS_EC2_METADATA_DISABLED"]; v != "" {
		options = append(options,
			config.WithEC2IMDSClientEnableState(either(v, imds.ClientDisabled, imds.ClientEnabled)))
	}
	change, err := c.way(e)
	if err != nil {
		return nil, err
	}
	if change != nil {
		options = append(options, config.WithHTTPClient(awshttp.NewBuildableClient().WithTransportOptions(change)))
	}
	return options, nil
}

// either reads a switch as the SDK does.
func either[T any](value string, yes, no T) T {
	if strings.EqualFold(value, "true") {
		return yes
	}
	return no
}

// placeOf asks the SDK where STS is: partitions have names of their own (amazonaws.com.cn, amazonaws.eu, …). Where a
// variable moves STS to, the agent's own requests go, but no token's: EKS believes AWS's addresses alone.
func placeOf(ctx context.Context, o sts.Options) (awsPlace, error) {
	fips := o.EndpointOptions.UseFIPSEndpoint == aws.FIPSEndpointStateEnabled
	dual := o.EndpointOptions.UseDualStackEndpoint == aws.DualStackEndpointStateEnabled
	found, err := sts.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, sts.EndpointParameters{
		Region: &o.Region, UseFIPS: &fips, UseDualStack: &dual, UseGlobalEndpoint: aws.Bool(false)})
	if err != nil {
		return awsPlace{}, fmt.Errorf("region %q: %w", o.Region, err)
	}
	return awsPlace{region: o.Region, sts: strings.TrimSuffix(found.URI.String(), "/")}, nil
}
