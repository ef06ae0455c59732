/** Runs a test in the scene with two hosts and their agents. */
import { type SceneOptions, TicketsScene } from "./tickets/scene.js";

/** When `body` fails, the ends of the logs are printed with it. */
export async function withAgents(
  options: SceneOptions,
  body: (scene: TicketsScene) => Promise<void>,
): Promise<void> {
  const scene = await TicketsScene.create(options);
  try {
    await body(scene);
  } catch (error) {
    process.stderr.write(`${scene.agentTails()}\n${await scene.cluster.tails()}\n`);
    throw error;
  } finally {
    await scene.destroy();
  }
}
