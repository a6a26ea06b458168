package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	franzscram "github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/xdg-go/scram"
)

// The settings of the command `secure`. The zero value is plaintext without a login.
type security struct {
	tls                     *tls.Config
	mechanism, user, secret string
}

func loadSecurity(c command) (security, error) {
	authorities, err := os.ReadFile(c.CA)
	if err != nil {
		return security{}, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM(authorities) {
		return security{}, fmt.Errorf("no certificate in %s", c.CA)
	}
	if c.Certificate != "" {
		identity, err := tls.LoadX509KeyPair(c.Certificate, c.Key)
		if err != nil {
			return security{}, err
		}
		config.Certificates = []tls.Certificate{identity}
	}
	return security{config, c.Mechanism, c.User, c.Secret}, nil
}

func (s security) franzOptions() (options []kgo.Opt) {
	if s.tls != nil {
		options = append(options, kgo.DialTLSConfig(s.tls))
	}
	switch s.mechanism {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: s.user, Pass: s.secret}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(franzscram.Auth{User: s.user, Pass: s.secret}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(franzscram.Auth{User: s.user, Pass: s.secret}.AsSha512Mechanism()))
	case "OAUTHBEARER":
		options = append(options, kgo.SASL(oauth.Auth{Token: s.secret}.AsMechanism()))
	}
	return options
}

// Sarama's defaults with these settings.
func (s security) saramaConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Net.TLS.Enable, config.Net.TLS.Config = s.tls != nil, s.tls
	if s.tls != nil {
		// By default it retries a forbidden group for 15 s before it reports the error.
		config.Consumer.Group.Rebalance.Retry.Backoff = saramaRejoinBackoff
	}
	if s.mechanism == "" {
		return config
	}
	login := &config.Net.SASL
	login.Enable, login.Mechanism = true, sarama.SASLMechanism(s.mechanism)
	login.User, login.Password = s.user, s.secret
	login.TokenProvider = saramaToken(s.secret)
	hash := map[string]scram.HashGeneratorFcn{"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512}[s.mechanism]
	login.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &saramaScram{hash: hash} }
	return config
}

type saramaToken string

// Token implements sarama.AccessTokenProvider.
func (t saramaToken) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

// Sarama leaves SCRAM to the application; its examples use this library.
type saramaScram struct {
	*scram.ClientConversation
	hash scram.HashGeneratorFcn
}

// Begin implements sarama.SCRAMClient, together with the conversation's Step and Done.
func (s *saramaScram) Begin(user, password, authzID string) error {
	client, err := s.hash.NewClient(user, password, authzID)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}
