package readiness

import (
	"cmp"
	"slices"
	"time"
)

// maxDrivers is how many drivers are listed for a bucket or an application.
const maxDrivers = 10

// Programs counts the behavior of a bucket's or an application's clients that settings depend on.
type Programs struct {
	Clients int64 `json:"clients"`
	// Requests is the number of analyzed requests. It omits those of logins that cannot be pooled.
	Requests     int64        `json:"requests"`
	Drivers      []DriverUse  `json:"drivers"`
	Transactions Transactions `json:"transactions"`
	Cancels      Cancels      `json:"cancels"`
	Processes    Processes    `json:"processes"`
	// HostNameClients would share connections only with clients on the same host.
	HostNameClients int64 `json:"host_name_clients"`

	// PeakEdits is the largest number of open edits: transactions that have been idle after their own SQL wrote or
	// locked rows. PeakEditsAtMost includes the other idle transactions that keep a connection without a pin.
	PeakEdits       int `json:"peak_open_edits"`
	PeakEditsAtMost int `json:"peak_open_edits_at_most"`
	// PeakPins is like Usage.PeakPinned, but includes pinned clients that are idle in a transaction.
	PeakPins int `json:"peak_pins"`
	// InspectionSaves is how far inspection would lower Usage.Needed if it found every unproven transaction empty.
	// InspectionSavesP99 is the same for Snapshot.NeededP99, and is set only for a bucket.
	InspectionSaves    int `json:"inspection_saves_at_most"`
	InspectionSavesP99 int `json:"inspection_saves_p99_at_most,omitempty"`
}

// Driver is a client library with the TDS version that it uses.
type Driver struct {
	Name string `json:"name"`
	TDS  string `json:"tds_version"`
}

// DriverUse counts the clients of one Driver.
type DriverUse struct {
	Driver
	Clients int64 `json:"clients"`
}

// Transactions counts the transactions that have run a statement, and outlasted its request.
type Transactions struct {
	Count int64 `json:"count"`
	// OpenAfterRead were idle for LongIdle without a known write or lock. Unproven is the part of them that only an
	// inspection could release, and Kept the part that nothing could.
	OpenAfterRead int64 `json:"open_after_read"`
	Unproven      int64 `json:"unproven"`
	Kept          int64 `json:"kept"`
	// Failed had an error or a timeout. CommitsAfterError is the part of them that the client then tried to commit, and
	// UnprotectedCommits the part of those whose client did not have ignores_errors.
	Failed             int64 `json:"failed"`
	CommitsAfterError  int64 `json:"commits_after_error"`
	UnprotectedCommits int64 `json:"unprotected_commits"`
}

// Cancels counts the requests that clients canceled before any response.
type Cancels struct {
	Count int64 `json:"count"`
	// Timeouts is the part of Count that ran long enough for a command timeout. Shortest and Longest are their durations.
	Timeouts int64         `json:"timeouts"`
	Shortest time.Duration `json:"shortest_timeout_ns"`
	Longest  time.Duration `json:"longest_timeout_ns"`
	// LongestWait is the longest time that a client has waited for a response without a cancel.
	LongestWait time.Duration `json:"longest_wait_ns"`
}

// Processes counts client processes. A process counts again if it reconnects after closing all its connections.
type Processes struct {
	Count int64 `json:"count"`
	// SecondConnection is the part of Count that ran a request while another of its connections had a transaction open.
	SecondConnection int64 `json:"second_connection"`
	ClientsWithoutID int64 `json:"clients_without_id"`
}

// Known reports whether any node has counted the clients' behavior.
func (p *Programs) Known() bool { return p.Clients > 0 }

func (p *Programs) add(o Programs) {
	p.Clients += o.Clients
	p.Requests += o.Requests
	for _, d := range o.Drivers {
		p.addDriver(d)
	}
	p.Transactions.add(o.Transactions)
	p.Cancels.add(o.Cancels)
	p.Processes.Count += o.Processes.Count
	p.Processes.SecondConnection += o.Processes.SecondConnection
	p.Processes.ClientsWithoutID += o.Processes.ClientsWithoutID
	p.HostNameClients += o.HostNameClients
	p.PeakEdits += o.PeakEdits
	p.PeakEditsAtMost += o.PeakEditsAtMost
	p.PeakPins += o.PeakPins
	p.InspectionSaves += o.InspectionSaves
	p.InspectionSavesP99 += o.InspectionSavesP99
}

func (p *Programs) addDriver(d DriverUse) {
	if i := slices.IndexFunc(p.Drivers, func(have DriverUse) bool { return have.Driver == d.Driver }); i >= 0 {
		p.Drivers[i].Clients += d.Clients
	} else if len(p.Drivers) < maxDrivers {
		p.Drivers = append(p.Drivers, d)
	}
}

func (p *Programs) sortDrivers() {
	slices.SortFunc(p.Drivers, func(a, b DriverUse) int {
		return cmp.Or(cmp.Compare(b.Clients, a.Clients), cmp.Compare(a.Name, b.Name), cmp.Compare(a.TDS, b.TDS))
	})
}

func (t *Transactions) add(o Transactions) {
	t.Count += o.Count
	t.OpenAfterRead += o.OpenAfterRead
	t.Unproven += o.Unproven
	t.Kept += o.Kept
	t.Failed += o.Failed
	t.CommitsAfterError += o.CommitsAfterError
	t.UnprotectedCommits += o.UnprotectedCommits
}

func (c *Cancels) add(o Cancels) {
	if c.Timeouts == 0 || o.Timeouts > 0 && o.Shortest < c.Shortest {
		c.Shortest = o.Shortest
	}
	c.Count += o.Count
	c.Timeouts += o.Timeouts
	c.Longest = max(c.Longest, o.Longest)
	c.LongestWait = max(c.LongestWait, o.LongestWait)
}
