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

// dynsec gives orders to the dynamic security plugin of a Mosquitto.
type dynsec struct {
	client  paho.Client
	name    string // on our orders
	answers chan []answer
	lost    chan struct{} // closed when the Mosquitto has gone, or does not do what it is told
	lose    func()
}

const (
	orders = "$CONTROL/dynamic-security/v1"
	// obeying is how long Mosquitto may take for an order, or to let us in.
	obeying = 5 * time.Second
)

// errSetup means that Mosquitto has to be told something first, and trying again is of no use.
var errSetup = errors.New("mosquitto is not set up for this portal: see edgebft portal serve --help for the required configuration")

// order is a command of the plugin; answer is what comes of it.
type (
	order  map[string]any
	answer struct {
		Command, Error, CorrelationData string
		Data                            struct{ Clients, Roles []string }
	}
)

// command logs in as the administrator of a Mosquitto.
func command(at *url.URL, password string) (*dynsec, error) {
	d := &dynsec{name: rand.Text(), answers: make(chan []answer, 1), lost: make(chan struct{})}
	d.lose = sync.OnceFunc(func() { close(d.lost) })
	d.client = paho.NewClient(paho.NewClientOptions().AddBroker((&url.URL{Scheme: at.Scheme, Host: at.Host}).String()).
		SetClientID(d.name).SetUsername(at.User.Username()).SetPassword(password).SetProtocolVersion(4).
		SetConnectTimeout(obeying).SetWriteTimeout(obeying).SetKeepAlive(2 * obeying).SetAutoReconnect(false).
		SetConnectionLostHandler(func(paho.Client, error) { d.lose() }))
	t := d.client.Connect()
	if !t.WaitTimeout(2 * obeying) {
		d.client.Disconnect(0)
		return nil, errAway
	}
	if err := t.Error(); err != nil {
		if errors.Is(err, packets.ErrorRefusedNotAuthorised) || errors.Is(err, packets.ErrorRefusedBadUsernameOrPassword) {
			err = fmt.Errorf("%w (user %q or the password is wrong)", errSetup, at.User.Username())
		}
		return nil, err
	}
	t = d.client.Subscribe(orders+"/response", 0, d.hear)
	if !t.WaitTimeout(obeying) || t.Error() != nil {
		d.end()
		return nil, fmt.Errorf("%w (user %q may not send dynamic security commands)", errSetup, at.User.Username())
	}
	return d, nil
}

func (d *dynsec) end() { d.client.Disconnect(0) }

// hear takes the answer to our last order; others may give orders too, and every administrator hears all answers.
func (d *dynsec) hear(_ paho.Client, m paho.Message) {
	var x struct{ Responses []answer }
	if err := json.Unmarshal(m.Payload(), &x); err != nil || len(x.Responses) == 0 || x.Responses[0].CorrelationData != d.name {
		return
	}
	select {
	case d.answers <- x.Responses:
	default: // nobody waits any more
	}
}

// together is how many orders go in one message. Each of them takes time, since the plugin writes down all that it knows.
const together = 16

// do has orders carried out, one after the other. It is called by one goroutine at a time. After an error nobody knows what the Mosquitto
// knows, and the connection is of no use any more.
func (d *dynsec) do(list ...order) (all []answer, err error) {
	for part := range slices.Chunk(list, together) {
		a, err := d.send(part)
		if err != nil {
			d.lose()
			return nil, err
		}
		all = append(all, a...)
	}
	return all, nil
}

func (d *dynsec) send(list []order) ([]answer, error) {
	for _, o := range list {
		o["correlationData"] = d.name
	}
	b, err := json.Marshal(map[string]any{"commands": list})
	if err != nil {
		return nil, err
	}
	d.client.Publish(orders, 0, false, b)
	select {
	case a := <-d.answers:
		for i := range a {
			if a[i].Error != "" {
				return nil, fmt.Errorf("%s: %s", a[i].Command, a[i].Error)
			}
		}
		return a, nil
	case <-d.lost:
		return nil, errAway
	case <-time.After(obeying):
		return nil, fmt.Errorf("%w (no response to commands on %s)", errSetup, orders)
	}
}

// clear takes away all clients and roles whose names begin with a prefix, and everything that Mosquitto allows without being told.
func (d *dynsec) clear(prefix string) error {
	var rules []order
	for _, kind := range []string{"publishClientSend", "publishClientReceive", "subscribe"} {
		rules = append(rules, order{"acltype": kind, "allow": false})
	}
	a, err := d.do(order{"command": "setDefaultACLAccess", "acls": rules}, order{"command": "listClients", "count": -1}, order{"command": "listRoles", "count": -1})
	if err != nil {
		return err
	}
	var old []order
	for i := range a {
		for _, name := range a[i].Data.Clients {
			if strings.HasPrefix(name, prefix) {
				old = append(old, order{"command": "deleteClient", "username": name})
			}
		}
	}
	for i := range a {
		for _, name := range a[i].Data.Roles {
			if strings.HasPrefix(name, prefix) {
				old = append(old, order{"command": "deleteRole", "rolename": name})
			}
		}
	}
	_, err = d.do(old...)
	return err
}

// role says what those who have it may do. changed is about one that exists: nobody is disconnected by that.
func role(name string, r *Rights, wide []string, changed bool) order {
	rules := []order{}
	allow := func(kind string, filters []string) {
		for _, f := range filters {
			rules = append(rules, order{"acltype": kind, "topic": f, "allow": true})
		}
	}
	allow("publishClientReceive", r.Read)
	allow("subscribePattern", r.Read)
	allow("subscribeLiteral", wide)
	allow("publishClientSend", r.Publish)
	for _, topic := range r.Reserved {
		rules = append(rules, order{"acltype": "publishClientSend", "topic": topic, "allow": false, "priority": 1})
	}
	command := "createRole"
	if changed {
		command = "modifyRole"
	}
	return order{"command": command, "rolename": name, "acls": rules}
}
