"""What a broker learns from the database about another one, without a mesh."""
from harness import Broker, Case, Queue
from support.waiting import eventually


def setUpModule():
    global broker, other
    broker = Broker("switches: {refresh: 1h}")
    other = Broker("switches: {refresh: 1h}\ncandidates: {default: sqlscan}", beside=broker)


class TwoBrokers(Case):
    def test_a_switch_applies_without_the_periodic_reload(self):
        for enabled in (True, False) * 2:  # a broker reloads once soon after its start
            broker.post("/system/maintenance/pop", enabled=enabled)
            eventually(lambda: f"queen_pop_maintenance_mode_enabled {enabled:d}"
                       in other.http("GET", "/metrics/prometheus")[1])

    def test_why_says_that_their_routes_differ(self):
        queue = Queue(broker)
        eventually(lambda: "different routes" in broker.ctl("why", queue.name).stdout)
