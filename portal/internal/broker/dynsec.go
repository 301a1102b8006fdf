// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"
)

// dynsecClient sends commands to Mosquitto's dynamic security plugin.
type dynsecClient struct {
	client         paho.Client
	correlationID  string // marks this client's commands and their responses
	responses      chan []pluginResponse
	connectionLost chan struct{} // closed when the connection breaks or a command fails
	markLost       func()
}

const (
	controlTopic = "$CONTROL/dynamic-security/v1"
	// commandTimeout is how long Mosquitto may take to execute a command or accept a login.
	commandTimeout = 5 * time.Second
)

// errMisconfigured means that Mosquitto is misconfigured, so a retry cannot succeed.
var errMisconfigured = errors.New("mosquitto is not set up for this portal: see edgebft portal serve --help for the required configuration")

// The JSON messages of the plugin.
type (
	pluginCommand  map[string]any
	pluginResponse struct {
		Command, Error, CorrelationData string
		Data                            struct{ Clients, Roles []string }
	}
)

// dialDynsec logs in to Mosquitto as its administrator.
func dialDynsec(at *url.URL, password string) (*dynsecClient, error) {
	d := &dynsecClient{
		correlationID: rand.Text(), responses: make(chan []pluginResponse, 1), connectionLost: make(chan struct{}),
	}
	d.markLost = sync.OnceFunc(func() { close(d.connectionLost) })
	d.client = paho.NewClient(paho.NewClientOptions().AddBroker((&url.URL{Scheme: at.Scheme, Host: at.Host}).String()).
		SetClientID(d.correlationID).SetUsername(at.User.Username()).SetPassword(password).SetProtocolVersion(4).
		SetConnectTimeout(commandTimeout).SetWriteTimeout(commandTimeout).SetKeepAlive(2 * commandTimeout).SetAutoReconnect(false).
		SetConnectionLostHandler(func(paho.Client, error) { d.markLost() }))
	t := d.client.Connect()
	if !t.WaitTimeout(2 * commandTimeout) {
		d.client.Disconnect(0)
		return nil, errUnreachable
	}
	if err := t.Error(); err != nil {
		if errors.Is(err, packets.ErrorRefusedNotAuthorised) || errors.Is(err, packets.ErrorRefusedBadUsernameOrPassword) {
			err = fmt.Errorf("%w (user %q or the password is wrong)", errMisconfigured, at.User.Username())
		}
		return nil, err
	}
	t = d.client.Subscribe(controlTopic+"/response", 0, d.onResponse)
	if !t.WaitTimeout(commandTimeout) || t.Error() != nil {
		d.disconnect()
		return nil, fmt.Errorf("%w (user %q may not send dynamic security commands)", errMisconfigured, at.User.Username())
	}
	return d, nil
}

func (d *dynsecClient) disconnect() { d.client.Disconnect(0) }

// onResponse receives the response to this client's last commands. It ignores the responses to other administrators,
// which arrive on the same topic.
func (d *dynsecClient) onResponse(_ paho.Client, m paho.Message) {
	var x struct{ Responses []pluginResponse }
	if err := json.Unmarshal(m.Payload(), &x); err != nil || len(x.Responses) == 0 || x.Responses[0].CorrelationData != d.correlationID {
		return
	}
	select {
	case d.responses <- x.Responses:
	default: // the caller has stopped waiting
	}
}

// commandsPerMessage limits the commands in one message. Commands are slow, because the plugin saves its whole
// configuration after each command.
const commandsPerMessage = 16

// execute executes commands in sequence. It must not be called concurrently. After an error, Mosquitto's state is
// unknown and the connection is unusable.
func (d *dynsecClient) execute(list ...pluginCommand) (all []pluginResponse, err error) {
	for part := range slices.Chunk(list, commandsPerMessage) {
		a, err := d.send(part)
		if err != nil {
			d.markLost()
			return nil, err
		}
		all = append(all, a...)
	}
	return all, nil
}

func (d *dynsecClient) send(list []pluginCommand) ([]pluginResponse, error) {
	for _, o := range list {
		o["correlationData"] = d.correlationID
	}
	b, err := json.Marshal(map[string]any{"commands": list})
	if err != nil {
		return nil, err
	}
	d.client.Publish(controlTopic, 0, false, b)
	select {
	case a := <-d.responses:
		for i := range a {
			if a[i].Error != "" {
				return nil, fmt.Errorf("%s: %s", a[i].Command, a[i].Error)
			}
		}
		return a, nil
	case <-d.connectionLost:
		return nil, errUnreachable
	case <-time.After(commandTimeout):
		return nil, fmt.Errorf("%w (no response to commands on %s)", errMisconfigured, controlTopic)
	}
}

// resetAccess deletes all clients and roles whose names begin with prefix, and makes Mosquitto deny access by default.
func (d *dynsecClient) resetAccess(prefix string) error {
	var rules []pluginCommand
	for _, kind := range []string{"publishClientSend", "publishClientReceive", "subscribe"} {
		rules = append(rules, pluginCommand{"acltype": kind, "allow": false})
	}
	a, err := d.execute(pluginCommand{"command": "setDefaultACLAccess", "acls": rules}, pluginCommand{"command": "listClients", "count": -1}, pluginCommand{"command": "listRoles", "count": -1})
	if err != nil {
		return err
	}
	var old []pluginCommand
	for i := range a {
		for _, name := range a[i].Data.Clients {
			if strings.HasPrefix(name, prefix) {
				old = append(old, pluginCommand{"command": "deleteClient", "username": name})
			}
		}
	}
	for i := range a {
		for _, name := range a[i].Data.Roles {
			if strings.HasPrefix(name, prefix) {
				old = append(old, pluginCommand{"command": "deleteRole", "rolename": name})
			}
		}
	}
	_, err = d.execute(old...)
	return err
}

// roleCommand returns the command that creates a role with the given rights. If the role exists, the command modifies
// the role instead; a modification does not disconnect any client.
func roleCommand(name string, r *Rights, wildcards []string, exists bool) pluginCommand {
	rules := []pluginCommand{}
	allow := func(kind string, filters []string) {
		for _, f := range filters {
			rules = append(rules, pluginCommand{"acltype": kind, "topic": f, "allow": true})
		}
	}
	allow("publishClientReceive", r.Read)
	allow("subscribePattern", r.Read)
	allow("subscribeLiteral", wildcards)
	allow("publishClientSend", r.Publish)
	for _, topic := range r.Reserved {
		rules = append(rules, pluginCommand{"acltype": "publishClientSend", "topic": topic, "allow": false, "priority": 1})
	}
	command := "createRole"
	if exists {
		command = "modifyRole"
	}
	return pluginCommand{"command": command, "rolename": name, "acls": rules}
}
