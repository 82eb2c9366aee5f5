// Requests to the agent.

import { withToken } from "./token.js";

/** Whether it worked, the JSON or the error as text, and the status. */
export async function request(path, options) {
  try {
    const response = await fetch(withToken(path), options);
    return response.ok ? [true, await response.json(), response.status] : [false, (await response.text()).trim(), response.status];
  } catch {
    return [false, "the agent does not answer", 0];
  }
}
