// Runs all the workflows. Importing a module declares its tasks.
import './agent.mjs';
import './approval.mjs';
import './cart.mjs';
import './checkout.mjs';
import './purchase.mjs';
import './saga.mjs';
import './subscription.mjs';
import { app } from './services.mjs';

await app.work();
