/* Starts the page. */
import { App, showProblem } from "./app.js";
import { Cluster } from "./cluster.js";
import { connectControls } from "./controls.js";
import { Refusal } from "./engine.js";

/** A page from file:// may not fetch, so tools/web puts engine.wasm into a script, compressed and in base64. */
async function engineBytes() {
  const base64 = Reflect.get(globalThis, "bruitEngine");
  if (!base64) throw new Refusal("The file engine.js is missing. Copy the whole folder of this page.");
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  const unpacked = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  return new Uint8Array(await new Response(unpacked).arrayBuffer());
}

async function startPage() {
  if (typeof WebAssembly !== "object") throw new Refusal("This page needs WebAssembly. Allow it in your browser.");
  const wasm = await WebAssembly.compile(await engineBytes());
  const app = new App(await Cluster.start(wasm), await Cluster.start(wasm), await Cluster.start(wasm));
  connectControls(app);
  app.perform(() => app.openAddress());
}

startPage().catch(showProblem);
