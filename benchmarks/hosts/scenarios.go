package main

import "github.com/murmuration-go/murmuration/benchmarks/internal/network"

// scenario is a sequence of events in a deployment, with checks of the outcome.
type scenario struct {
	name, text string
	run        func(*lab)
}

// scenarios are grouped by topic. Unless stated otherwise, there are six to ten replicas, and an
// incident is a stall of the backend.
var scenarios = []scenario{
	{"rolling", "A rolling restart during traffic; then one in which each replica gets its predecessor's name and address.", rolling},
	{"upgrade", "Replicas of the released version are replaced by this one's during traffic, with an incident halfway.", upgrade},
	{"node", "A node with two of six replicas dies; they come up elsewhere under new names and addresses.", node},
	{"crash", "An aggregator crashes, and then three replicas at once; all come back.", crash},
	{"crashloop", "One replica crashes three seconds after each start, during an incident too.", crashloop},
	{"scaleup", "The number of replicas doubles during an incident.", scaleup},
	{"small2", "A deployment of two: an incident, a rolling restart, a crash.", small(2)},
	{"small3", "The same with three.", small(3)},

	{"stall", "The backend hangs for ten seconds.", stall},
	{"shadow", "All replicas are in shadow mode: through a stall, a rolling restart and the death of a node.", shadow},
	{"coldstart", "All replicas start for the first time while the backend hangs.", coldstart},
	{"restart", "All replicas are killed and restarted during an incident.", restart},
	{"redeploy", "The backend's only process restarts: connections are refused for a second, and then for four.", redeploy},
	{"slowafter", "The backend comes back from a stall six times slower, but has enough capacity for all calls.", aroundStall(asBefore, slower)},
	{"tailafter", "It comes back with a tail: 5 % of the responses take 400 ms.", aroundStall(asBefore, tailed)},
	{"tailalways", "It had that tail before the stall too.", aroundStall(tailed, asBefore)},
	{"pauses", "It pauses for 400 ms every three seconds, as for garbage collection, before and after a stall.", pauses},

	{"dns", "All replicas start at once without a name server, which knows them only after ten seconds.", dns},
	{"latename", "The replicas find each other, but the backend's name appears only after some seconds.", latename},

	{"pods", "Ten pods behind one name are replaced one by one during 100,000 calls.", rollout{}.run},
	{"podslate", "The same with a name server that lags by ten seconds.", rollout{dnsFault: laggingDNS}.run},
	{"podsmute", "The same with a name server that drops all queries for 30 seconds.", rollout{dnsFault: unresponsiveDNS}.run},
	{"podsgrpc", "The same over gRPC, with the lagging name server.", rollout{rpc: true, dnsFault: laggingDNS}.run},
	{"podsfast", "Ten pods are replaced within some seconds, faster than the replicas look names up.", rollout{fast: true}.run},
	{"podsone", "A service has one pod, which is replaced ten times.", rollout{pods: 1}.run},
	{"podsonegrpc", "The same over gRPC.", rollout{pods: 1, rpc: true}.run},
	{"podseight", "A service has eight pods, of which ten are replaced one by one.", rollout{pods: 8}.run},
	{"badpod", "One of ten pods hangs, and later another one returns 503; this scenario only measures.", badpod},

	{"partition", "The network splits 6 to 4 during an incident, and heals.", partition},
	{"pause", "Two of six hosts pause for 20 seconds, as in the migration of a virtual machine.", pause},
	{"loss", "10 %, and then 30 %, of the packets between replicas are lost, during an incident too.", loss},
	{"regions", "Half of the replicas are 100 ms away.", regions},
	{"ports", "Firewalls close TCP, UDP or one direction, between all replicas or for one of them.", ports},
	{"ipv6", "All hosts have IPv6 only.", families(ipv6)},
	{"dualstack", "All hosts have both IPv4 and IPv6.", families(dualStack)},
	{"dualmix", "A cluster goes from IPv4 to both: half of the hosts have IPv6 too.", families(ipv4, dualStack)},
	{"mtu", "The hosts know that their network carries 1,280 bytes only.", mtu(network.Host{MTU: 1280}, 1)},
	{"mtuhidden", "The network carries 1,280 bytes only, and the hosts do not know; 30 services make the messages large.", mtu(network.Host{PathMTU: 1280}, 30)},

	{"keys", "The key is replaced by one rolling restart with both keys, and one without the old key.", keys(present)},
	{"keysmixed", "The same where half of the replicas are of the released version at first.", keys(present, released)},
	{"wrongkey", "One replica has another key.", wrongkey},
	{"clusters", "Staging reaches production, with another name, another key, both, or neither; then its backend stalls.", clusters},
	{"merged", "Staging shares production's name and key, and calls another backend by the same short name, which stalls.", merged},
	{"sameport", "Two replicas start on one host.", sameport},

	{"starved", "Two replicas are starved of CPU time, during incidents too.", starved(false)},
	{"starvedstewards", "The same with two of the three aggregators.", starved(true)},
	{"clock", "The clocks of two replicas are five minutes ahead.", clock},
	{"idle", "The cost of a replica that makes no calls.", idle},
}
