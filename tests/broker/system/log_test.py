"""The broker's log."""
import json

from harness import Broker, Case


class Log(Case):
    def test_a_warning_at_login_is_an_ordinary_record(self):
        broker = Broker("log: {json: true}")
        broker.sql("alter role current_user set default_text_search_config = 'missing'")
        other = Broker("log: {json: true}", beside=broker)
        records = [json.loads(line) for line in other.log().splitlines() if not line.startswith("queend ready")]
        self.assertIn("warning", [each["level"] for each in records if "default_text_search_config" in each["text"]])
