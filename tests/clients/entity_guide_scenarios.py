"""Runs the programs of docs/workers/entities.md, as they are printed."""
import os
import re
from pathlib import Path
from textwrap import dedent

from entity_scenarios import EntityScenario

GUIDE = (Path(os.environ["QUEEN_CLIENTS_ROOT"]) / "docs/workers/entities.md").read_text()


class Guide(EntityScenario):
    """Runs the cart of docs/workers/entities.md, as it is printed."""

    def cart(self):
        fence = "```python" if self.language == "python" else "```js"
        code = re.sub("""["']carts["']""", "queue", GUIDE.split(fence)[1].split("```")[0])
        return code + {
            "python": "def place_order(user, items):\n    emit('order', items=len(items))\n",
            "typescript": "const placeOrder = (_, all) => emit('order', { items: all.length });",
        }[self.language]

    def shop(self, python="{}", typescript="{}"):
        """Fills a cart past its continuation, repeats each request, and then fills another."""
        return self.run_program(python=self.cart() + dedent("""
            def shop():
                for n, topic in enumerate(["add"] * 130 + ["checkout", "add", "checkout"]):
                    tell_cart("ann", topic, "tea", str(n))
                    tell_cart("ann", topic, "tea", str(n))
        """) + python.format("shop()"), typescript=self.cart() + dedent("""
            async function shop() {
              const topics = [...Array(130).fill('add'), 'checkout', 'add', 'checkout'];
              for (const [n, topic] of topics.entries())
                for (const id of [n, n]) await tellCart('ann', topic, 'tea', `${id}`);
            }
        """) + typescript.format("await shop();"))

    def test_with_a_broker(self):
        self.work(**{self.language: self.cart()})
        self.shop()
        self.assertEqual([each["items"] for each in self.events.wait("order", 2)], [130, 1])

    def test_in_the_test_mode(self):
        for eager in False, True:
            *orders, run = self.shop(
                "from queen_broker.testing import capture\n"
                f"with capture(app, eager={eager}) as jobs:\n"
                "    {}\n    jobs.run()\n    print(app.job(queue, 'ann').status().run)",
                "const jobs = (await import('queen-broker/testing'))"
                f".capture(app, {{{{ eager: {str(eager).lower()} }}}});"
                "{} await jobs.run();"
                "console.log(`${{(await app.job(queue, 'ann').status()).run}}`);")
            self.assertEqual(([re.search(r'items": ?(\d+)', each)[1] for each in orders], run),
                             (["130", "1"], "2"))
