package switchover

import (
	"cmp"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// Choice says which endpoint is active, and why.
type Choice struct {
	Epoch       uint64
	Active      string
	Previous    string // empty before the first switch
	Reason      model.SwitchReason
	By          model.Source
	Relapses    uint8 // failbacks in a row after which the endpoint soon failed again
	Unconfirmed bool  // one member has decided alone, and no other has accepted that yet
}

// compare is the total order by which members merge choices.
func (c *Choice) compare(other *Choice) int {
	confirmed := func(c *Choice) int {
		if c.Unconfirmed {
			return 0
		}
		return 1
	}
	return cmp.Or(
		cmp.Compare(c.Epoch, other.Epoch), confirmed(c)-confirmed(other), cmp.Compare(c.By, other.By), cmp.Compare(c.Active, other.Active),
		cmp.Compare(c.Previous, other.Previous), cmp.Compare(c.Reason, other.Reason), cmp.Compare(c.Relapses, other.Relapses),
	)
}

// Kind is the kind of a Message. The numbers are part of the wire format.
type Kind uint8

// The kinds of message.
const (
	Join     Kind = iota + 1 // the sender has started, has no Choice yet, and asks for one
	Announce                 // the sender's Choice; a receiver with a newer one sends that back
	Poll                     // asks for a Reply
	Reply                    // carries a Report
	Forward                  // an unconfirmed Choice of a third member, so that the receiver can veto it
)

// Message is what members exchange about one service.
type Message struct {
	Kind    Kind
	From    string
	Service string
	Choice  Choice
	Age     time.Duration // of the Choice
	Report  Report
}

// Report is a member's evidence.
type Report struct {
	Failures   uint64        // weight of its failure streak at the active endpoint
	FailureAge time.Duration // time since the latest failure
	Succeeded  bool          // a call has succeeded there since the switch
	SuccessAge time.Duration // time since the latest success
	Pinned     bool          // it knows of an override that forbids a switch
	Checks     []Check
}

// Check is the result of a member's health checks of one endpoint.
type Check struct {
	Endpoint   uint32 // the hash of its name
	Passing    bool
	PassingFor time.Duration
	Preferred  bool // the member ranks the endpoint before the active one
}

// Send is a message that is to be sent.
type Send struct {
	To      string
	Message Message
}
