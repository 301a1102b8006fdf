// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

// formatReading formats a reading without loss of precision.
func formatReading(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// source supplies readings from an MQTT topic. Without a topic, a seeded simulation produces readings at a fixed
// interval.
type source struct {
	topicURL        string
	readingInterval time.Duration
	seed            [32]byte
	signal          func(time.Time) float64 // replaces the simulated kettle
	onMessage       func()                  // if set, called for each reading of the MQTT topic
	log             *slog.Logger
}

// open returns the readings until ctx ends.
func (s *source) open(ctx context.Context) (<-chan float64, error) {
	out := make(chan float64)
	if s.topicURL == "" {
		go s.simulate(ctx, out)
		return out, nil
	}
	broker, topic, field, err := parseSource(s.topicURL)
	if err != nil {
		return nil, err
	}
	o := mqttOptions(broker).SetMaxIncomingPacketSize(0) // the user chose this broker and its messages
	o.SetConnectRetry(true).SetConnectRetryInterval(time.Second)
	if u := broker.User; u != nil {
		password, _ := u.Password()
		o.SetUsername(u.Username()).SetPassword(password)
	}
	log := s.log.With("source", broker.Host)
	o.SetConnectionNotificationHandler(logConnectFailures(ctx, log,
		"no connection to the source; retrying (check the address and login in --from)"))
	o.SetConnectionLostHandler(func(_ paho.Client, err error) {
		log.Warn("lost the connection to the source; retrying", "error", err)
	})
	o.SetOnConnectHandler(func(c paho.Client) {
		t := c.Subscribe(topic, 0, func(_ paho.Client, m paho.Message) {
			if m.Retained() { // brokers mark only messages from before the subscription as retained
				log.Info("ignoring a retained message of unknown age", "topic", m.Topic())
				return
			}
			v, err := parseReading(m.Payload(), field)
			if err != nil {
				s.log.Warn("ignoring a message without a reading", "topic", m.Topic(), "error", err)
				return
			}
			if s.onMessage != nil {
				s.onMessage()
			}
			select {
			case out <- v:
			case <-ctx.Done():
			}
		})
		if err := awaitSubscribeResult(t); err != nil {
			log.Error("cannot subscribe to the source; check the topic and the login's permissions, then restart",
				"topic", topic, "error", err)
			return
		}
		log.Info("subscribed to the source; waiting for readings", "topic", topic)
	})
	c := paho.NewClient(o)
	c.Connect()
	context.AfterFunc(ctx, func() { c.Disconnect(0) })
	return out, nil
}

// parseSource parses a URL of the form mqtt://USER:PASSWORD@HOST:1883/TOPIC#FIELD.
func parseSource(text string) (broker *url.URL, topic string, field []string, err error) {
	u, err := url.Parse(text)
	if err != nil {
		// Do not return the parser's error, because it would quote the password.
		return nil, "", nil, errors.New("the source is not a valid URL; use mqtt://USER:PASSWORD@HOST:1883/TOPIC, " +
			"and percent-encode special characters")
	}
	topic = strings.TrimPrefix(u.Path, "/")
	if u.Scheme != "mqtt" && u.Scheme != "mqtts" || u.Hostname() == "" || topic == "" {
		return nil, "", nil, fmt.Errorf("%q is not a valid MQTT topic; use mqtt://HOST:1883/TOPIC, and append #FIELD.FIELD for JSON messages", u.Redacted())
	}
	if u.Port() == "" {
		u.Host = net.JoinHostPort(u.Hostname(), map[string]string{"mqtt": "1883", "mqtts": "8883"}[u.Scheme])
	}
	if u.Fragment != "" {
		field = strings.Split(u.Fragment, ".")
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host, User: u.User}, topic, field, nil
}

// parseReading finds the number in a message: the whole message, or the value at a path of JSON keys and list indexes.
func parseReading(message []byte, field []string) (float64, error) {
	var v any
	if err := json.Unmarshal(message, &v); err != nil {
		return 0, fmt.Errorf("%.40q is not a number: %w", message, err)
	}
	for _, name := range field {
		if list, ok := v.([]any); ok {
			i, err := strconv.Atoi(name)
			if err != nil || i < 0 || i >= len(list) {
				return 0, fmt.Errorf("%q is not a valid index into a list of %d values; the first is 0", name, len(list))
			}
			v = list[i]
			continue
		}
		m, _ := v.(map[string]any)
		var ok bool
		if v, ok = m[name]; !ok {
			return 0, fmt.Errorf("the field %s is missing from %.80q", name, message)
		}
	}
	if _, ok := v.([]any); ok {
		return 0, fmt.Errorf("the path selects a list in %.80q; append an index, such as .0", message)
	}
	x, ok := v.(float64)
	if !ok {
		return 0, fmt.Errorf("%.80q is not a number", message)
	}
	return x, nil
}

// simulate sends the power draw of a simulated kettle, in W: mostly standby power, and occasionally 2 kW.
func (s *source) simulate(ctx context.Context, out chan<- float64) {
	r := rand.New(rand.NewChaCha8(s.seed))
	t := time.NewTicker(s.readingInterval)
	defer t.Stop()
	on, left := false, 0 // left counts the readings until the kettle switches on or off
	for {
		if left == 0 {
			if on = !on; on {
				left = readingsPerMinute + r.IntN(2*readingsPerMinute)
			} else {
				left = 5*readingsPerMinute + r.IntN(15*readingsPerMinute)
			}
		}
		left--
		v := 1.5 + r.Float64()
		if on {
			v = 1980 + 40*r.Float64()
		}
		select {
		case now := <-t.C:
			if s.signal != nil {
				v = s.signal(now)
			}
		case <-ctx.Done():
			return
		}
		select {
		case out <- math.Round(10*v) / 10:
		case <-ctx.Done():
			return
		}
	}
}
