package session

import (
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/console"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/actors/session/internal/onlookers"
	"sluice.internal/sluice.git/actors/session/internal/pins"
	"sluice.internal/sluice.git/actors/session/internal/report"
	"sluice.internal/sluice.git/actors/session/internal/sessionpool"
	"sluice.internal/sluice.git/actors/session/internal/timeout"
	"sluice.internal/sluice.git/actors/session/txpool"
)

// These aliases export types that are defined in the internal packages that use them.
type (
	// Info describes a session. Inspect, Find and Look return it.
	Info = report.Info
	// Standing is a session's state at one moment, as Server.Census reports it.
	Standing = report.Standing
	// Doing describes a client that has a backend or waits for one, as Server.Work reports it.
	Doing = report.Doing
	// PinInfo is a reason why a session keeps its backend.
	PinInfo = pins.Info

	// Client is the key by which limits and timeouts are looked up.
	Client = client.Client
	// Terms are the limits that apply to a client.
	Terms = client.Terms
	// Timeouts limit how long a client may take.
	Timeouts = timeout.Limits

	// Metrics are a node's instruments for sessions.
	Metrics = client.Metrics
	// BucketMetrics are a bucket's instruments for sessions.
	BucketMetrics = client.BucketMetrics
	// PinMetrics count pinned sessions.
	PinMetrics = pins.Metrics
	// Counter is the counter metric that sessions use.
	Counter = client.Counter

	// TransactionSettings configure transaction pooling.
	TransactionSettings = txpool.Settings
	// Habits is what a node has learned about the applications of a bucket.
	Habits = txpool.Habits
	// ServerFacts is what clients' requests have shown about a bucket's server.
	ServerFacts = txpool.ServerFacts
	// Announcing selects how to treat a server that may not announce transactions.
	Announcing = txpool.Announcing
	// Observing configures observe mode, which uses session pooling but counts the
	// pins that transaction pooling would cause.
	Observing = sessionpool.Observing

	// CodeChanges is notified of DDL from session-pooled clients.
	CodeChanges = client.CodeChanges
	// Onlookers records the databases in which programs read process IDs or the list of sessions.
	Onlookers = onlookers.Registry

	// Credentials hashes passwords.
	Credentials = login.Credentials
	// Mapping replaces clients' credentials with server credentials.
	Mapping = login.Mapping
	// Account is a client login of a Mapping.
	Account = login.Account

	// Console answers clients that log in to the node itself.
	Console = console.Console
	// Operator is a client that has logged in to the Console.
	Operator = console.Operator
	// ConsoleAnswer is an Operator's response to a batch.
	ConsoleAnswer = console.Answer
	// ConsoleResult is a result set or a message of a ConsoleAnswer.
	ConsoleResult = console.Result
)

// Values of Info.Wait.For.
const (
	WaitBackend = report.WaitBackend
	WaitReader  = report.WaitReader
	WaitClient  = report.WaitClient
	WaitNothing = report.WaitNothing
	WaitResume  = report.WaitResume
)

// The values of Announcing.
const (
	AskWhereDoubtful = txpool.AskWhereDoubtful
	AskAlways        = txpool.AskAlways
	AskNever         = txpool.AskNever
)

// NewCredentials returns Credentials with a random key.
func NewCredentials() *Credentials { return login.NewCredentials() }
