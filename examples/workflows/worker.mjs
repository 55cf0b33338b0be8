// Runs all five workflows. Importing a module declares its tasks.
import './agent.mjs';
import './approval.mjs';
import './cart.mjs';
import './saga.mjs';
import './subscription.mjs';
import { app } from './services.mjs';

await app.work();
